package control_test

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// heldCall returns the decision of ann about a new call that waits for approval.
func (s *site) heldCall(id protocol.TaskID, c tools.Capabilities) store.Approval {
	op := s.hold("default", s.create(store.Actor{Name: "shop"}, store.NewTask{TaskID: id, Workflow: "w"}), c)
	return store.Approval{OperationID: op.ID, Digest: op.Digest, ValidFor: time.Hour, Actor: store.Actor{Name: "ann", Reason: "a test"}}
}

func TestRepeatedDecisionSucceedsOnlyIfItIsInForce(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	ctx := t.Context()
	c := control.New(s.Operator, control.Options{})
	expect := func(what string, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("%s: got %v, want %v", what, got, want)
		}
	}

	a := s.heldCall("approved", tools.Capabilities{})
	expect("an approval", c.EnsureApproved(ctx, a), nil)
	expect("its repeat", c.EnsureApproved(ctx, a), nil)
	expect("a denial after it", c.EnsureDenied(ctx, a), protocol.ErrNotAllowed)
	a.Actor.Name = "bob"
	expect("the approval of another operator", c.EnsureApproved(ctx, a), protocol.ErrNotAllowed)

	a = s.heldCall("denied", tools.Capabilities{})
	expect("a denial", c.EnsureDenied(ctx, a), nil)
	expect("its repeat", c.EnsureDenied(ctx, a), nil)
	expect("an approval after it", c.EnsureApproved(ctx, a), protocol.ErrTerminal)
	a.Digest = "another"
	expect("a denial of another request", c.EnsureDenied(ctx, a), protocol.ErrTerminal)

	a = s.heldCall("amended", tools.Capabilities{})
	_, err := s.Operator.AmendOperation(ctx, store.Amendment{OperationID: a.OperationID, Digest: a.Digest, Request: json.RawMessage(`{"n":2}`), Actor: a.Actor})
	expect("an amendment", err, nil)
	expect("a denial of the old request", c.EnsureDenied(ctx, a), protocol.ErrTerminal)

	a = s.heldCall("expired", tools.Capabilities{SeparateApprover: true})
	a.ValidFor = time.Millisecond
	expect("a short approval", c.EnsureApproved(ctx, a), nil)
	s.Exec(`SET LOCAL session_replication_role = replica;
		UPDATE leasehold.agent_tasks SET creators = 'ann' WHERE task_id = 'expired'; SELECT pg_sleep(0.001)`)
	expect("a refused renewal", c.EnsureApproved(ctx, a), protocol.ErrNotAllowed)
	page, err := c.Approvals(ctx, "", store.Page{Limit: 1})
	if err != nil || len(page.Items) != 1 || page.Items[0].TaskID != "expired" || !slices.Equal(page.Items[0].Holds, []string{"approval"}) {
		t.Errorf("the call whose approval has expired is listed as %+v, %v", page.Items, err)
	}
}

func TestApprovalsHaveMaskedRequestsOfAnySize(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	noise := make([]byte, 40_000) // PostgreSQL cannot compress it
	rand.Read(noise)
	for id, note := range map[protocol.TaskID]string{"small": "fragile", "large": hex.EncodeToString(noise)} {
		a := s.heldCall(id, tools.Capabilities{Hidden: &tools.Hidden{Request: []string{"/name"}}})
		request := json.RawMessage(`{"name":"Ann Smith","note":"` + note + `"}`)
		if _, err := s.Operator.AmendOperation(t.Context(), store.Amendment{OperationID: a.OperationID, Digest: a.Digest, Request: request, Actor: a.Actor}); err != nil {
			t.Fatal(err)
		}
		page, err := control.New(s.Operator, control.Options{}).Approvals(t.Context(), "", store.Page{Limit: 1})
		if err != nil || len(page.Items) != 1 {
			t.Fatalf("%d approvals, %v", len(page.Items), err)
		}
		if shown := string(page.Items[0].Request); !strings.Contains(shown, note+`"`) || strings.Contains(shown, "Smith") {
			t.Errorf("the %s request is shown as %.100s", id, shown)
		}
	}
}
