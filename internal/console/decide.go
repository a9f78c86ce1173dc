package console

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// decide applies one action to the version of an operation that the operator saw.
func (c *Console) decide(q *request) (string, error) {
	id := protocol.OperationID(q.PostFormValue("operation"))
	act := q.PostFormValue("act")
	typed := func() error {
		if q.PostFormValue("confirm") != tail(id) {
			return formError{"Confirm: type the last four characters of the operation's id, " + tail(id) + "."}
		}
		return nil
	}
	by, ctx := q.by(), q.Context()
	back := operationPath(id) + "?done="
	switch tools.Decision(act) {
	case tools.DecideHappened:
		return back + "decided", c.resolve(q, id, protocol.OperationSucceeded)
	case tools.DecideDidNotHappen:
		if err := typed(); err != nil {
			return "", err
		}
		return back + "decided", c.resolve(q, id, protocol.OperationFailedFinal)
	case tools.DecideQuery:
		got, err := c.Control.QueryDoubts(ctx, []protocol.OperationID{id}, "", by)
		if err == nil && got.Brought == 0 {
			err = formError{"No query was scheduled: the operation is not unknown, its tool has no query, or a reconciler is already working on it."}
		}
		return back + "asked", err
	case tools.DecideResend:
		if err := typed(); err != nil {
			return "", err
		}
		rev, err := q.revision()
		if err != nil {
			return "", err
		}
		return back + "sent", c.Control.AuthorizeResend(ctx, id, rev, q.PostFormValue("accept_duplicate") != "", by)
	case tools.DecideStop:
		return back + "halted", c.Control.StopOperation(ctx, id, by)
	case tools.DecideSettle:
		rev, err := q.revision()
		if err != nil {
			return "", err
		}
		s := store.Settlement{
			OperationID: id, Revision: rev, CompensatedBy: protocol.OperationID(strings.TrimSpace(q.PostFormValue("compensated_by"))),
			External: strings.TrimSpace(q.PostFormValue("external")), GiveUp: q.PostFormValue("give_up") != "", Actor: by,
		}
		return back + "settled", c.Control.SettleOperation(ctx, s)
	case tools.DecideApprove, tools.DecideDeny:
		return c.approveOrDeny(q, id, tools.Decision(act) == tools.DecideApprove)
	case tools.DecideAcknowledge:
		_, err := c.Control.AcknowledgeContradiction(ctx, id, by)
		return back + "looked", err
	case "allow_repeat":
		return back + "allowed", c.Control.AllowRepeat(ctx, id, by)
	case tools.DecideAmend: // only the CLI amends, because the request may be encrypted
	}
	return c.triage(q, id, act)
}

// resolve records that an unknown operation did or did not happen.
func (c *Console) resolve(q *request, id protocol.OperationID, status protocol.OperationStatus) error {
	rev, err := q.revision()
	if err != nil {
		return err
	}
	d := store.Decision{
		OperationID: id, Revision: rev, Status: status, RemoteID: strings.TrimSpace(q.PostFormValue("remote_id")), Actor: q.by(),
	}
	if text := strings.TrimSpace(q.PostFormValue("result")); text != "" {
		d.Result = json.RawMessage(text)
	}
	// Treat CheckResolution's warning as an error too, because an operator can correct the form at once.
	if err := cmp.Or(control.CheckResolution(d, q.PostFormValue("no_remote_id") != "")); err != nil {
		return err
	}
	_, err = c.Control.DecideOperation(q.Context(), d)
	return err
}

// approveOrDeny approves or denies the request that the operator saw.
func (c *Console) approveOrDeny(q *request, id protocol.OperationID, approve bool) (string, error) {
	a := store.Approval{OperationID: id, Digest: q.PostFormValue("digest"), Actor: q.by()}
	back := operationPath(id) + "?done="
	if !approve {
		return back + "denied", c.Control.DenyOperation(q.Context(), a)
	}
	var err error
	if a.ValidFor, err = control.ParseDuration("valid_for", q.PostFormValue("valid_for")); err != nil {
		return "", err
	}
	return back + "approved", c.Control.ApproveOperation(q.Context(), a)
}

// queryTool schedules an immediate query for all unknown operations of a tool. It changes nothing
// else.
func (c *Console) queryTool(q *request) (string, error) {
	tool := q.PostFormValue("tool")
	if tool == "" {
		return "", formError{"Tool must be given."}
	}
	_, err := c.Control.QueryDoubts(q.Context(), nil, tool, q.by())
	return "/inbox?done=asked", err
}
