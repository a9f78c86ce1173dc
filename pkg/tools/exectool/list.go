package exectool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/listing"
	"github.com/leasehold/leasehold/pkg/tools/paging"
)

const (
	// listTimeout is how long a list may take. No claim waits for it.
	listTimeout = 10 * time.Minute
	// listLimit is how many bytes a list may have.
	listLimit = 64 << 20
)

// lists is what a tool has that can list: only it has the method, since a method is
// taken for a promise.
type lists struct{ of *adapter }

// The tools that can list, by what else they can.
type (
	adapterLister struct {
		*adapter
		lists
	}
	askerLister struct {
		asker
		lists
	}
)

var (
	_ tools.Lister  = adapterLister{}
	_ tools.Querier = askerLister{}
)

// List implements tools.Lister: the command writes one JSON array, so that one which
// broke off in the middle is found out.
func (l lists) List(ctx context.Context, tool string, since time.Time, found func(tools.Effect) error) error {
	a := l.of
	// Constants: there is nothing to refuse.
	reader := listing.New(paging.Config{OperationID: "/operation_id", RemoteID: "/remote_id", At: "/at", Whole: true}, false,
		func(string, string, ...any) {})
	return reader.Walk(since, a.known, func(json.RawMessage) (listing.Page, error) {
		doc, err := a.listed(ctx, tool, since)
		return listing.Page{Doc: doc}, err
	}, found)
}

// listed runs the command.
func (a *adapter) listed(ctx context.Context, tool string, since time.Time) (json.RawMessage, error) {
	input, err := json.Marshal(struct {
		Mode  string    `json:"mode"`
		Tool  string    `json:"tool"`
		Since time.Time `json:"since"`
		Until time.Time `json:"until"`
	}{modeList, tool, since.UTC(), time.Now().UTC().Add(listing.Ahead).Truncate(time.Second)})
	if err != nil {
		return nil, fmt.Errorf("encode list request: %w", err)
	}
	environ, err := a.environ(a.known)
	if err != nil {
		return nil, err
	}
	long, config := *a.checked, *a.Config
	config.Timeout, config.MaxAnswer = listTimeout, listLimit
	long.Config = &config
	x := (&adapter{checked: &long, known: a.known}).execute(ctx, a.checked.Config.List, environ, append(input, '\n'))
	switch {
	case x.unstarted != nil:
		return nil, fmt.Errorf("not started: %w", x.unstarted)
	case x.ended != nil:
		return nil, fmt.Errorf("%w; %s", x.ended, x.state)
	case x.code != ExitSucceeded:
		return nil, fmt.Errorf("%s: %s", x.state, x.stderr.bytes)
	case x.stdout.more:
		return nil, fmt.Errorf("it has more than %d bytes: list from a later date", listLimit)
	case !json.Valid(x.stdout.bytes):
		return nil, errors.New("its output is not one JSON document")
	}
	return x.stdout.bytes, nil
}
