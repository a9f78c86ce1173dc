//go:build compat

package compat_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
)

func TestPurgedTaskDoesNotRunAgain(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 3, testPurgedTaskDoesNotRunAgain)
}

func testPurgedTaskDoesNotRunAgain(t *testing.T, release *tree) {
	s := newSite(t, release, guardedTools+fastTiming)
	processes := s.old.start()
	// The tool of "order" has no once_within, so only the task id prevents a second effect.
	s.old.UntilRun(s.old.create("expired", "order", "0"), protocol.RunSucceeded)
	s.old.archiveAll(t.TempDir())
	s.old.cli("archive", "purge", "--after", "48h")
	s.old.UntilRun(s.old.create("erased", "order", "0"), protocol.RunSucceeded)
	holder := s.old.checkGuarded("holder", `{Tool: keyed, Intent: holder}`, wasSent)
	stop(t, processes...)
	s.old.cli("archive", "purge", "--task", "erased", "--reason", "test")
	s.old.cli("archive", "purge", "--task", "holder", "--reason", "test")
	commands := [][]string{{"task", "show", "expired"}, {"task", "show", "erased"}}
	before := s.old.outputs(commands)

	s.new.migrate()
	s.new.start()
	api := s.new.startConsole()
	ctx, cancel := context.WithTimeout(t.Context(), lab.Limit)
	defer cancel()
	for _, task := range []protocol.TaskID{"expired", "erased"} {
		created, err := api.CreateTasks(ctx, store.Actor{}, []store.NewTask{{TaskID: task, Workflow: "order", Input: json.RawMessage("0")}})
		check(t, err)
		if created[0].Err != nil || !created[0].Existed {
			t.Errorf("submitting %s again returned %+v, want the existing task", task, created[0])
		}
		result, err := client.Wait[json.RawMessage](ctx, api, task)
		if !errors.Is(err, client.ErrPurged) {
			t.Errorf("the result of %s is %s, %v, want ErrPurged", task, result, err)
		}
		status, body := api.request(token, "POST /api/v1/tasks", fmt.Sprintf(`{"task_id": %q, "workflow": "order", "input": 1}`, task))
		if status != http.StatusConflict {
			t.Errorf("another definition of %s got %d, want a conflict: %s", task, status, body)
		}
	}
	checkSameValues(t, before, s.new.outputs(commands))
	s.new.checkGuarded("repeat", `{Tool: keyed, Intent: holder}`, fmt.Sprintf(`succeeded "repeats %s, purged"`, holder))
	s.checkEffects(t, map[string]int{"expired": 1, "erased": 1, "holder": 1})
	s.new.cli("doctor")
}
