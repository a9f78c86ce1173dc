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

// The acts about how an operation is looked after; they decide nothing.
const (
	actAssign = "assign"
	actSnooze = "snooze"
)

// care says who looks after an operation, or puts it off.
func (c *Console) care(q *request, id protocol.OperationID, act string) (string, error) {
	rev, err := q.revision()
	if err != nil {
		return "", err
	}
	done, err := c.careFor(q, act, seen{id, rev, q.PostFormValue("from")})
	return operationPath(id) + "?done=" + done, err
}

// seen is an operation as a person saw it.
type seen struct {
	id       protocol.OperationID
	revision protocol.Revision
	from     string // who looked after it
}

func (c *Console) careFor(q *request, act string, o seen) (done string, err error) {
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
	return "", mistake{"Unknown action."}
}

// seenOf is a row of the inbox for a form: its name, its revision and whose it was.
func seenOf(o store.OperationView) string {
	return url.Values{"id": {string(o.OperationID)}, "revision": {strconv.FormatInt(int64(o.Revision), 10)}, "from": {o.AssignedTo}}.Encode()
}

// maxTogether is how many operations one form may be about: each is an act of its own.
const maxTogether = 200

// careForMany assigns or puts off what was ticked in the inbox. It decides nothing, so
// it goes on after one that has changed, and says which they were.
func (c *Console) careForMany(q *request) (string, error) {
	list := q.PostForm["seen"]
	if len(list) == 0 || len(list) > maxTogether {
		return "", mistake{fmt.Sprintf("Choose 1 to %d operations, not %d.", maxTogether, len(list))}
	}
	var (
		done string
		not  partly
	)
	for _, row := range list {
		v, err := url.ParseQuery(row)
		rev, bad := strconv.ParseInt(v.Get("revision"), 10, 64)
		if err != nil || bad != nil {
			return "", mistake{"The selection is invalid. Reload the page."}
		}
		o := seen{protocol.OperationID(v.Get("id")), protocol.Revision(rev), v.Get("from")}
		word, err := c.careFor(q, q.PostFormValue("act"), o)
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

// partly is an act that some of its operations had no need of any more.
type partly struct {
	done int
	rest []protocol.OperationID
}

func (p partly) Error() string {
	names := make([]string, len(p.rest))
	for i, id := range p.rest {
		names[i] = string(id)
	}
	return fmt.Sprintf("Updated %d. Skipped because they have changed: %s", p.done, strings.Join(names, ", "))
}
