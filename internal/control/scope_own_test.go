package control_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

var byShop = store.Actor{Name: "shop"}

func labelled(id, workflow string) store.NewTask {
	return store.NewTask{TaskID: protocol.TaskID(id), Workflow: workflow, Labels: protocol.Labels{"batch": "a"}}
}

// follow returns the task ids of all pages. request has the place of the cursor as CURSOR.
func (s *site) follow(p access.Person, request string) (ids []string, cursors []store.Cursor) {
	s.t.Helper()
	for next := ""; ; {
		status, body := s.send(p, strings.Replace(request, "CURSOR", next, 1))
		var page struct {
			Items []struct {
				TaskID string `json:"task_id"`
			}
			Next string
		}
		if err := json.Unmarshal([]byte(body), &page); status != http.StatusOK || err != nil {
			s.t.Fatalf("%s: %d %s", request, status, body)
		}
		for _, item := range page.Items {
			ids = append(ids, item.TaskID)
		}
		if next = page.Next; next == "" {
			return ids, cursors
		}
		cursor, _ := store.ParseCursor(next)
		cursors = append(cursors, cursor)
	}
}

func (s *site) activeRun(task protocol.TaskID) protocol.RunID {
	s.t.Helper()
	v, err := s.Operator.GetTask(s.t.Context(), task)
	if err != nil {
		s.t.Fatal(err)
	}
	return v.ActiveRunID
}

const cancelBatchA = `POST /api/v1/bulk/cancel {"label":"batch=a","reason":"r","limit":1,"cursor":"CURSOR"}`

func TestSubmitterListsAndCancelsOnlyItsOwnTasksByLabel(t *testing.T) {
	t.Parallel()
	s, shop := newSite(t), application("shop")
	shop.Scope.Workflows = "w"
	for i := range 3 {
		s.create(byShop, labelled(fmt.Sprint("own-", i), "w"))
		s.create(store.Actor{Name: "shop2"}, labelled(fmt.Sprint("foreign-", i), "w"))
	}
	s.startChild(s.activeRun("own-0"))
	s.create(byShop, labelled("beyond-its-limits", "payout"))
	s.create(byShop, store.NewTask{TaskID: "unlabelled", Workflow: "w"})

	own := []string{"own-2", "own-1", "own-0"}
	if got, _ := s.follow(shop, "GET /api/v1/tasks?limit=1&cursor=CURSOR"); !slices.Equal(got, append([]string{"unlabelled"}, own...)) {
		t.Errorf("listed %q", got)
	}
	if got, _ := s.follow(shop, "GET /api/v1/tasks?label=batch=a&limit=2&cursor=CURSOR"); !slices.Equal(got, own) {
		t.Errorf("listed %q by label", got)
	}

	const cancel = `POST /bulk/cancel {"label":"batch=a","reason":"r"}`
	lister, canceller := shop, shop
	lister.Scope.CancelOwn, canceller.Scope.ListOwn = false, false
	s.expect(canceller, "GET /tasks", http.StatusForbidden, "list=own")
	s.expect(canceller, cancel, http.StatusForbidden, "list=own")
	s.expect(lister, cancel, http.StatusForbidden, "cancel=own")
	s.expect(shop, `POST /bulk/retry {"label":"batch=a","reason":"r"}`, http.StatusForbidden)
	if got, _ := s.follow(shop, cancelBatchA); !slices.Equal(got, own) {
		t.Errorf("cancelled %q", got)
	}
	if got := s.Text(`SELECT string_agg(task_id, ' ' ORDER BY task_id) FROM leasehold.agent_runs WHERE finished_at IS NULL`); got != "beyond-its-limits foreign-0 foreign-1 foreign-2 unlabelled" {
		t.Errorf("the live runs are %s", got)
	}
}

func TestCancelByLabelLeavesChildrenToTheirAncestors(t *testing.T) {
	t.Parallel()
	s, ann := newSite(t), user(access.Operator, "")
	child := s.startChild(s.create(founder, labelled("root", "top")))
	grandchild := s.startChild(s.activeRun(child))
	// No ancestor's cancellation reaches the child of a task that has succeeded.
	done := s.startChild(s.create(founder, labelled("other-root", "top")))
	orphan := s.startChild(s.activeRun(done))
	s.Exec(`UPDATE leasehold.worker_leases SET expires_at = now() WHERE run_id = $1`, s.activeRun(done).String())
	s.commit(s.activeRun(done), store.Write{Kind: store.WriteComplete, Payload: []byte("1")})

	// The roots do not match this filter.
	got, _ := s.follow(ann, `POST /api/v1/bulk/cancel {"workflow":"w","dry_run":true,"cursor":"CURSOR"}`)
	if want := []string{string(orphan), string(child)}; !slices.Equal(got, want) {
		t.Errorf("a filter on the children selects %q, want %q", got, want)
	}
	got, _ = s.follow(ann, cancelBatchA)
	if want := []string{string(orphan), "other-root", "root"}; !slices.Equal(got, want) {
		t.Errorf("cancelled %q, want %q without %s", got, want, grandchild)
	}
	if got := s.Text(`SELECT concat(string_agg(task_id, ' ')) FROM leasehold.agent_runs WHERE finished_at IS NULL`); got != "" {
		t.Errorf("these tasks are still live: %s", got)
	}
}
