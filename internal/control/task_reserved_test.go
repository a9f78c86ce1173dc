package control_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestGoAndSQLReserveTheSameTaskIDs(t *testing.T) {
	t.Parallel()
	ctx, s := t.Context(), newSite(t)
	application := s.DB.Pool(t, "submitter")
	for id, reserved := range map[string]bool{
		string(protocol.ChildTaskID(protocol.RunID{}, "s")):  true,
		"mcp-call/" + strings.Repeat("a", 32) + "/000000001": true,

		"schedule/s/2026-01-01T00:00:00Z": true, "schedule/s/trigger/k": true, "compensate/1": true,
		"child/1042": false, "schedule/monday": false, "mcp-call/1": false, "child": false, "notify/1": false,
	} {
		task := store.NewTask{TaskID: protocol.TaskID(id), Workflow: "w"}
		created, create := s.service.CreateTasks(ctx, founder, []store.NewTask{task})
		if create == nil {
			create = created[0].Err
		}
		_, start := s.service.SendSignal(ctx, store.Signal{Name: "go", Start: &task}, founder)
		_, submit := application.Exec(ctx, `SELECT leasehold.submit_task($1, 'w')`, id)
		for way, err := range map[string]error{"create": create, "signal with start": start, "SQL": submit} {
			if (err != nil) != reserved || reserved && !strings.Contains(err.Error(), "task_id") {
				t.Errorf("%s, %s: %v", id, way, err)
			}
		}
		if task.Validate() != nil {
			continue
		}
		if reserved && control.AdmitNewTask(control.WithCaller(ctx, user(access.Submitter, "")), &task) == nil {
			t.Errorf("a limited caller may create %s", id)
		}
	}
}
