package exectool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/listing"
	"github.com/leasehold/leasehold/pkg/tools/paging"
)

const (
	// listTimeout limits a list command. It can be long because no claim is held.
	listTimeout = 10 * time.Minute
	// listLimit is the maximum size of a list, in bytes.
	listLimit = 64 << 20
)

// lists adds List to an adapter. It is a separate type because having the method declares the
// capability.
type lists struct{ of *adapter }

// The combinations of List with the other optional methods.
type (
	adapterLister struct {
		*adapter
		lists
	}
	querierLister struct {
		querier
		lists
	}
)

var (
	_ tools.Lister  = adapterLister{}
	_ tools.Querier = querierLister{}
)

// List implements tools.Lister. The command writes one JSON array, so that truncated output is
// detected.
func (l lists) List(ctx context.Context, tool string, since time.Time, found func(tools.Effect) error) error {
	a := l.of
	// The configuration is constant and valid, so ignore validation errors.
	reader := listing.New(paging.Config{OperationID: "/operation_id", RemoteID: "/remote_id", At: "/at", Intent: "/intent", Whole: true}, false,
		func(string, string, ...any) {})
	return reader.Walk(since, a.known, func(json.RawMessage) (listing.Page, error) {
		doc, err := a.runList(ctx, tool, since)
		return listing.Page{Doc: doc, Judge: addResult}, err
	}, found)
}

func addResult(entry json.RawMessage, e *tools.Effect) {
	result, _ := protocol.Lookup(entry, "/result") // it is optional
	e.Result = string(result)
}

// runList runs the list command and returns its output.
func (a *adapter) runList(ctx context.Context, tool string, since time.Time) (json.RawMessage, error) {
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
