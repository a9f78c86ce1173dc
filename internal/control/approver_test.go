package control_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestSeparateApproverRefusesWhoeverMadeTheRequest(t *testing.T) {
	t.Parallel()
	s, ctx := newSite(t), t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	by := func(name string) store.Actor { return store.Actor{Name: name, Reason: "a test"} }
	create := func(id protocol.TaskID) protocol.RunID {
		return s.create(by("ann"), store.NewTask{TaskID: id, Workflow: "w"})
	}
	activeRun := func(id protocol.TaskID) protocol.RunID {
		task, err := s.Operator.GetTask(ctx, id)
		must(err)
		return task.ActiveRunID
	}
	hold := func(run protocol.RunID) store.NewOperation {
		return s.hold("default", run, tools.Capabilities{SeparateApprover: true})
	}
	approval := func(op store.NewOperation, name string) store.Approval {
		return store.Approval{OperationID: op.ID, Digest: op.Digest, ValidFor: time.Hour, Actor: by(name)}
	}
	refuses := func(op store.NewOperation, why string, names ...string) {
		t.Helper()
		for _, name := range names {
			if err := s.Operator.ApproveOperation(ctx, approval(op, name)); !errors.Is(err, protocol.ErrNotAllowed) || !strings.Contains(err.Error(), why) {
				t.Errorf("%s approves: %v", name, err)
			}
		}
	}
	needsOtherThan := func(op store.NewOperation, creators ...string) {
		t.Helper()
		refuses(op, "created the task", creators...)
		must(s.Operator.ApproveOperation(ctx, approval(op, "an")))
	}

	needsOtherThan(hold(create("single")), "ann")
	must(s.Operator.DenyOperation(ctx, approval(hold(create("denied")), "ann")))
	must(s.Operator.ApproveOperation(ctx, approval(s.hold("default", create("no setting"), tools.Capabilities{}), "ann")))

	must(s.Operator.CancelRun(ctx, create("retried"), by("bob")))
	again, err := s.Operator.RetryTask(ctx, store.RetryTask{TaskID: "retried", Fresh: true, Actor: by("bob")})
	must(err)
	needsOtherThan(hold(again), "ann", "bob")

	batch, err := s.Operator.CreateTasks(ctx, by("ann"), []store.NewTask{{TaskID: "b1", Workflow: "w"}, {TaskID: "b2", Workflow: "w"}})
	must(err)
	needsOtherThan(hold(batch[1].RunID), "ann")

	parent := create("parent")
	child := s.startChild(parent)
	needsOtherThan(hold(activeRun(child)), "ann")

	undone := create("undone")
	s.chargeWithUndo(undone)
	must(s.Operator.CancelRun(ctx, undone, by("bob")))
	needsOtherThan(hold(activeRun(protocol.TaskID("compensate/"+undone.String()))), "ann")

	amended := hold(create("amended"))
	for i, name := range []string{"bob", "cy"} {
		request := json.RawMessage(fmt.Sprint(`{"n":`, i, `}`))
		amended.ID, err = s.Operator.AmendOperation(ctx, store.Amendment{OperationID: amended.ID, Digest: amended.Digest, Request: request, Actor: by(name)})
		must(err)
		_, amended.Digest, _ = protocol.DigestRequest(request)
	}
	refuses(amended, "amended the request", "bob", "cy")
	needsOtherThan(amended, "ann")

	trigger := func(key string) store.NewOperation {
		task, err := s.Operator.TriggerSchedule(ctx, "s", key, by("cy"))
		must(err)
		return hold(activeRun(task.TaskID))
	}
	schedule := store.NewSchedule{Name: "s", Cron: "@daily", Task: store.NewTask{Workflow: "w"}, Replace: true}
	must(s.Operator.CreateSchedule(ctx, schedule, by("ann")))
	must(s.Operator.UpdateSchedule(ctx, store.ScheduleUpdate{Name: "s", Cron: "@hourly"}, by("bob")))
	needsOtherThan(trigger("1"), "ann", "bob", "cy")
	s.Exec(`SET LOCAL search_path = leasehold; SELECT insert_scheduled_task(s, 'schedule/s/tick', 'schedule/s', now()) FROM schedules s`)
	needsOtherThan(hold(activeRun("schedule/s/tick")), "ann", "bob")
	namesake, err := s.Operator.TriggerSchedule(ctx, "s", "namesake", by("schedule/s"))
	must(err)
	needsOtherThan(hold(activeRun(namesake.TaskID)), "schedule/s")

	s.Exec(`UPDATE leasehold.schedules SET authors = NULL`) // as after an upgrade
	refuses(trigger("2"), "recorded creator", "dan")
	schedule.Cron = "@hourly"
	must(s.Operator.CreateSchedule(ctx, schedule, by("dan")))
	needsOtherThan(trigger("3"), "dan", "cy")
}
