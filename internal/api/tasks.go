package api

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// createdTask is the result of creating one task.
type createdTask struct {
	TaskID string `json:"task_id"`
	RunID  string `json:"run_id,omitempty"`
	// Existed reports that an identical task already existed.
	Existed bool   `json:"existed" doc:"the same task was there already, and nothing was created"`
	Warning string `json:"warning,omitempty" doc:"the task was created, but no live worker serves its workflow, queue or model"`
	// Problem says why it was not created.
	Problem *huma.ErrorModel `json:"problem,omitempty"`
}

func (a *API) taskRoutes() {
	a.taskCreateRoutes()
	a.longPollRoutes()
	a.taskStreamRoute()
	a.taskCancelRoutes()
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-tasks", Method: http.MethodGet, Path: "/tasks", Summary: "List tasks, the newest first", Tags: []string{"tasks"},
		Description: "A submitter needs list=own, and gets the tasks that it created.",
	}, func(ctx context.Context, in *struct {
		Earlier
		Paging
		Labelled
	},
	) (*body[list[store.TaskView]], error) {
		page, err := in.page(in.Before)
		if err != nil {
			return nil, err
		}
		return paged(a.Control.Tasks(ctx, store.TaskFilter{Labels: in.labels()}, page))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "get-task", Method: http.MethodGet, Path: "/tasks/{id}", Summary: "Get a task", Tags: []string{"tasks"},
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *struct {
		ID string `path:"id"`
	},
	) (*body[store.TaskView], error) {
		return answer(a.Control.GetTask(ctx, protocol.TaskID(in.ID)))
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "retry-task", Method: http.MethodPost, Path: "/tasks/{id}/retry", Summary: "Retry a finished task", Tags: []string{"tasks"},
		Errors: []int{http.StatusNotFound},
		Description: "The new run resumes from the journal of the old one. fresh starts from the beginning; if the task or its children have " +
			"effects that were not undone, that is a conflict of the type effects-exist unless repeat_effects is set. Without that, it is also " +
			"not-allowed to retry a failure after which the workflow undid an effect, or a child whose parent has acted on its failure " +
			"or still may. plan-retry lists the effects.",
	}, func(ctx context.Context, in *struct {
		ID   string `path:"id"`
		Body struct {
			Because
			Fresh         bool     `json:"fresh,omitempty"`
			RepeatEffects bool     `json:"repeat_effects,omitempty"`
			KeepSignals   bool     `json:"keep_signals,omitempty" doc:"move the old run's unreceived signals to the new run"`
			Steps         []string `json:"steps,omitempty" doc:"the failed steps to repeat; other unclear steps keep their failure"`
		}
	},
	) (*body[createdTask], error) {
		run, err := a.Control.RetryTask(ctx, store.RetryTask{
			TaskID: protocol.TaskID(in.ID), Fresh: in.Body.Fresh, RepeatEffects: in.Body.RepeatEffects, KeepSignals: in.Body.KeepSignals,
			Steps: control.ChosenSteps(in.Body.Steps), Actor: by(ctx, in.Body.Reason),
		})
		return answer(createdTask{TaskID: in.ID, RunID: run.String()}, err)
	})
	a.taskEffectRoutes()
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-task-runs", Method: http.MethodGet, Path: "/tasks/{id}/runs", Summary: "List a task's runs, the newest first", Tags: []string{"tasks"},
	}, func(ctx context.Context, in *struct {
		ID string `path:"id"`
	},
	) (*body[list[store.RunView]], error) {
		return whole(a.Control.TaskRuns(ctx, protocol.TaskID(in.ID)))
	})
}

// cancelledTask names the run that was cancelled.
type cancelledTask struct {
	RunID string `json:"run_id"`
}

func (a *API) taskCancelRoutes() {
	register(a, access.Viewer, huma.Operation{
		OperationID: "plan-cancel", Method: http.MethodGet, Path: "/tasks/{id}/cancel", Tags: []string{"tasks"}, Errors: []int{http.StatusNotFound},
		Summary: "List what cancelling a task would undo, and which calls may still be sent",
	}, func(ctx context.Context, in *struct {
		ID          string `path:"id"`
		KeepEffects bool   `query:"keep_effects" doc:"plan cancel-task-keeping-effects instead"`
	},
	) (*body[store.CancelPlan], error) {
		return answer(a.Control.PlanCancel(ctx, protocol.TaskID(in.ID), in.KeepEffects))
	})
	// This is a route of its own, and not a field of cancel-task, because submitters may call that route.
	register(a, access.Operator, huma.Operation{
		OperationID: "cancel-task-keeping-effects", Method: http.MethodPost, Path: "/tasks/{id}/cancel-keeping-effects",
		Summary: "Cancel a task's active run, and give up its undos", Tags: []string{"tasks"}, Errors: []int{http.StatusNotFound},
		Description: "No undo starts and no remote job is cancelled, also for the descendants that end with the task. " +
			"It is not-allowed while an ancestor is live. A task that has ended, even by a cancellation, gets the problem terminal.",
	}, func(ctx context.Context, in *struct {
		ID   string `path:"id"`
		Body Because
	},
	) (*body[cancelledTask], error) {
		run, err := a.Control.CancelKeepingEffects(ctx, protocol.TaskID(in.ID), by(ctx, in.Body.Reason))
		return answer(cancelledTask{run.String()}, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "cancel-task", Method: http.MethodPost, Path: "/tasks/{id}/cancel", Summary: "Cancel a task's active run, and start its undos",
		Tags:   []string{"tasks"},
		Errors: []int{http.StatusNotFound},
		Description: "Like cancel-run, but the task cannot escape by continuing as new. A repeat changes nothing, and gets the problem terminal. " +
			"A submitter needs cancel=own, and must have created the task.",
	}, func(ctx context.Context, in *struct {
		ID   string `path:"id"`
		Body Because
	},
	) (*body[cancelledTask], error) {
		run, err := a.Control.CancelTask(ctx, protocol.TaskID(in.ID), by(ctx, in.Body.Reason))
		return answer(cancelledTask{run.String()}, err)
	})
}

func (a *API) taskEffectRoutes() {
	register(a, access.Viewer, huma.Operation{
		OperationID: "plan-retry", Method: http.MethodGet, Path: "/tasks/{id}/retry", Tags: []string{"tasks"}, Errors: []int{http.StatusNotFound},
		Summary: "List what a retry would reuse, send again and restart",
	}, func(ctx context.Context, in *struct {
		ID            string   `path:"id"`
		Fresh         bool     `query:"fresh"`
		RepeatEffects bool     `query:"repeat_effects"`
		Steps         []string `query:"step,explode" doc:"a failed step to repeat"`
		NoSteps       bool     `query:"no_steps" doc:"stands for an empty list of steps"`
	},
	) (*body[store.RetryPlan], error) {
		if in.NoSteps {
			in.Steps = append(in.Steps, "")
		}
		return answer(a.Control.PlanRetry(ctx, store.RetryTask{
			TaskID: protocol.TaskID(in.ID), Fresh: in.Fresh, RepeatEffects: in.RepeatEffects, Steps: control.ChosenSteps(in.Steps),
		}))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-task-effects", Method: http.MethodGet, Path: "/tasks/{id}/effects", Tags: []string{"tasks"}, Errors: []int{http.StatusNotFound},
		Summary: "List the effects of a task and its descendants, and whether they stand",
	}, func(ctx context.Context, in *struct {
		ID string `path:"id"`
	},
	) (*body[store.TaskEffects], error) {
		return answer(a.Control.TaskEffects(ctx, protocol.TaskID(in.ID)))
	})
}
