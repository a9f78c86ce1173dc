package console

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// The triage actions. They do not decide an operation's outcome.
const (
	actAssign = "assign"
	actSnooze = "snooze"
)

// triage assigns or snoozes an operation.
func (c *Console) triage(q *request, id protocol.OperationID, act string) (string, error) {
	rev, err := q.revision()
	if err != nil {
		return "", err
	}
	done, err := c.triageOne(q, act, seen{id, rev, q.PostFormValue("from")})
	return operationPath(id) + "?done=" + done, err
}

// seen identifies the version of an operation that the operator saw.
type seen struct {
	id       protocol.OperationID
	revision protocol.Revision
	from     string // its assignee
}

func (c *Console) triageOne(q *request, act string, o seen) (done string, err error) {
	switch act {
	case actAssign:
		return "assigned", c.Control.AssignOperation(q.Context(), store.Assignment{
			OperationID: o.id, Revision: o.revision, From: o.from, To: strings.TrimSpace(q.PostFormValue("to")), Actor: q.by(),
		})
	case actSnooze:
		d, err := control.ParseDuration("for", q.PostFormValue("for"))
		if err != nil {
			return "", err
		}
		_, err = c.Control.SnoozeOperation(q.Context(), store.Snooze{OperationID: o.id, Revision: o.revision, For: d, Actor: q.by()})
		return "snoozed", err
	}
	return "", formError{"Unknown action."}
}

// seenOf encodes an inbox row's ID, revision and assignee for a form.
func seenOf(o store.OperationView) string {
	return url.Values{"id": {string(o.OperationID)}, "revision": {strconv.FormatInt(int64(o.Revision), 10)}, "from": {o.AssignedTo}}.Encode()
}

// maxTogether limits the operations in one form, because each is a separate action.
const maxTogether = 200

// triageMany assigns or snoozes the selected inbox rows. Nothing is decided, so it skips operations
// that have changed and reports them.
func (c *Console) triageMany(q *request) (string, error) {
	list := q.PostForm["seen"]
	if len(list) == 0 || len(list) > maxTogether {
		return "", formError{fmt.Sprintf("Choose 1 to %d operations, not %d.", maxTogether, len(list))}
	}
	var (
		done string
		not  partialError
	)
	for _, row := range list {
		v, err := url.ParseQuery(row)
		rev, bad := strconv.ParseInt(v.Get("revision"), 10, 64)
		if err != nil || bad != nil {
			return "", formError{"The selection is invalid. Reload the page."}
		}
		o := seen{protocol.OperationID(v.Get("id")), protocol.Revision(rev), v.Get("from")}
		word, err := c.triageOne(q, q.PostFormValue("act"), o)
		switch {
		case err == nil:
			done = word
			not.done++
		case errors.Is(err, protocol.ErrConflict), errors.Is(err, protocol.ErrTerminal), errors.Is(err, protocol.ErrNotAllowed), errors.Is(err, protocol.ErrNotFound):
			not.rest = append(not.rest, o.id)
		default:
			return "", err
		}
	}
	if len(not.rest) > 0 {
		return "", not
	}
	return "/inbox?done=" + done, nil
}

// partialError reports that some operations were skipped because they had changed.
type partialError struct {
	done int
	rest []protocol.OperationID
}

func (p partialError) Error() string {
	names := make([]string, len(p.rest))
	for i, id := range p.rest {
		names[i] = string(id)
	}
	return fmt.Sprintf("Updated %d. Skipped because they have changed: %s", p.done, strings.Join(names, ", "))
}
