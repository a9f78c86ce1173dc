package api

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// until is the end time of a temporary state.
type until struct {
	Until time.Time `json:"until"`
}

// queue is a queue with its age.
type queue struct {
	store.QueueView
	OldestReadySeconds float64 `json:"oldest_ready_seconds"`
}

// tool is a tool that is configured or appears in the ledger.
type tool struct {
	control.Tool
	Configured  bool       `json:"configured"`
	PausedUntil *time.Time `json:"paused_until,omitempty"`
	PauseReason string     `json:"pause_reason,omitempty"`
}

// overview summarizes the platform's state.
type overview struct {
	store.Overview
	OldestQueuedSeconds   float64 `json:"oldest_queued_seconds"`
	OldestPreparedSeconds float64 `json:"oldest_prepared_seconds"`
	OldestUnknownSeconds  float64 `json:"oldest_unknown_seconds"`
}

// worker is the load of one worker.
type worker struct {
	store.WorkerLoad
	NextExpirySeconds float64 `json:"next_expiry_seconds"`
}

// fleet lists the connected workers and processes.
type fleet struct {
	Workers   []worker        `json:"workers"`
	Processes []store.Session `json:"processes"`
}

// me identifies the caller and the server's version.
type me struct {
	Name    string `json:"name"`
	Role    string `json:"role" enum:"submitter,viewer,operator,admin"`
	Version string `json:"version" doc:"of the server"`

	Tenants   []string `json:"tenants,omitempty" doc:"absent if all are allowed, like workflows and signals"`
	Workflows []string `json:"workflows,omitempty"`
	Tools     []string `json:"tools,omitempty" doc:"the tools that a submitter's plans and agents may name: none if absent, and all if it is *"`
	Signals   []string `json:"signals,omitempty"`
	CancelOwn bool     `json:"cancel_own,omitempty" doc:"this submitter can cancel the tasks that it created"`
	UnmaskOwn bool     `json:"unmask_own,omitempty" doc:"this submitter can read the results and values of the tasks that it created despite omit-from-logs"`

	ListOwn      bool `json:"list_own,omitempty" doc:"this submitter can list the tasks that it created"`
	SchedulesOwn bool `json:"schedules_own,omitempty" doc:"this submitter can create schedules, and manage those"`
}

func (a *API) routes() {
	a.taskRoutes()
	a.runRoutes()
	a.stuckRoutes()
	a.stepRoutes()
	a.bulkRoutes()
	a.bulkDecisionRoute()
	a.signalRoutes()
	a.blockedRunRoutes()
	a.operationRoutes()
	a.queueRoutes()
	a.scheduleRoutes()
	a.toolRoutes()
	a.platformRoutes()
}

func (a *API) queueRoutes() {
	tags := []string{"queues"}
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-queues", Method: http.MethodGet, Path: "/queues", Summary: "List the queues that have runs, and those that are paused", Tags: tags,
	}, func(ctx context.Context, _ *struct{}) (*body[list[queue]], error) {
		found, err := a.Control.ListQueues(ctx)
		out := make([]queue, 0, len(found))
		for _, q := range found {
			out = append(out, queue{q, q.OldestReady.Seconds()})
		}
		return answer(list[queue]{Items: out}, err)
	})
	type Named struct {
		Name string `path:"name"`
		Body Because
	}
	type since struct {
		Since time.Time `json:"since"`
	}
	register(a, access.Operator, huma.Operation{
		OperationID: "pause-queue", Method: http.MethodPost, Path: "/queues/{name}/pause", Summary: "Pause a queue", Tags: tags,
	}, func(ctx context.Context, in *Named) (*body[since], error) {
		at, err := a.Control.PauseQueue(ctx, in.Name, by(ctx, in.Body.Reason))
		return answer(since{at}, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "resume-queue", Method: http.MethodPost, Path: "/queues/{name}/resume", Summary: "Resume a queue", Tags: tags,
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *Named) (*body[done], error) {
		return doneResponse(a.Control.ResumeQueue(ctx, in.Name, by(ctx, in.Body.Reason)))
	})
}

func (a *API) toolRoutes() {
	tags := []string{"tools"}
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-tools", Method: http.MethodGet, Path: "/tools", Summary: "List tools with their capabilities and pauses", Tags: tags,
	}, func(ctx context.Context, _ *struct{}) (*body[list[tool]], error) {
		found, err := a.Control.ListTools(ctx)
		out := make([]tool, len(found))
		for i, t := range found {
			out[i] = tool{Tool: t.Tool, Configured: t.Configured}
			if t.Pause != nil {
				out[i].PausedUntil, out[i].PauseReason = &t.Pause.Until, t.Pause.Reason
			}
		}
		return whole(out, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "pause-tool", Method: http.MethodPost, Path: "/tools/{name}/pause", Summary: "Pause a tool", Tags: tags,
	}, func(ctx context.Context, in *struct {
		Name string `path:"name"`
		Body struct {
			Because
			For string `json:"for" doc:"for how long, such as 2h; at most 720h"`
		}
	},
	) (*body[until], error) {
		lasts, err := control.ParseDuration("for", in.Body.For)
		if err != nil {
			return nil, err
		}
		at, err := a.Control.HoldTool(ctx, store.ToolHold{Tool: in.Name, For: lasts, Actor: by(ctx, in.Body.Reason)})
		return answer(until{at}, err)
	})
	register(a, access.Operator, huma.Operation{
		OperationID: "resume-tool", Method: http.MethodPost, Path: "/tools/{name}/resume", Summary: "Resume a tool", Tags: tags,
		Errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *struct {
		Name string `path:"name"`
		Body Because
	},
	) (*body[done], error) {
		return doneResponse(a.Control.ReleaseTool(ctx, in.Name, by(ctx, in.Body.Reason)))
	})
}

func (a *API) platformRoutes() {
	tags := []string{"platform"}
	register(a, access.Viewer, huma.Operation{
		OperationID: "who-am-i", Method: http.MethodGet, Path: "/me", Summary: "Get your name, role and limits", Tags: tags,
	}, func(ctx context.Context, _ *struct{}) (*body[me], error) {
		person, _ := ctx.Value(personKey{}).(access.Person) // set by admit
		s := person.Scope
		return answer(me{
			person.Name, person.Role.String(), a.Version, s.Tenants.List(), s.Workflows.List(), s.Tools.List(), s.Signals.List(),
			s.CancelOwn, s.UnmaskOwn, s.ListOwn, s.SchedulesOwn,
		}, nil)
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "get-overview", Method: http.MethodGet, Path: "/overview", Summary: "Get queue, lease and operation counts", Tags: tags,
	}, func(ctx context.Context, _ *struct{}) (*body[overview], error) {
		o, err := a.Control.BrowseOverview(ctx)
		return answer(overview{o, o.OldestQueued.Seconds(), o.OldestPrepared.Seconds(), o.OldestUnknown.Seconds()}, err)
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "get-fleet", Method: http.MethodGet, Path: "/fleet", Summary: "List connected processes and lease holders", Tags: tags,
	}, func(ctx context.Context, _ *struct{}) (*body[fleet], error) {
		workers, err := a.Control.WorkerLoads(ctx)
		if err != nil {
			return nil, err
		}
		sessions, err := a.Control.FleetSessions(ctx)
		f := fleet{Workers: []worker{}, Processes: filled(sessions)}
		for _, w := range workers {
			f.Workers = append(f.Workers, worker{w, w.NextExpiry.Seconds()})
		}
		return answer(f, err)
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "get-gate", Method: http.MethodGet, Path: "/gate", Summary: "Get the database gate", Tags: tags,
	}, func(ctx context.Context, _ *struct{}) (*body[store.Contract], error) {
		return answer(a.Control.Contract(ctx))
	})
	register(a, access.Admin, huma.Operation{
		OperationID: "set-gate", Method: http.MethodPut, Path: "/gate", Summary: "Open or close the gate", Tags: tags,
		Description: "After a failover, open the gate with `leasehold failover acknowledge`.",
	}, func(ctx context.Context, in *struct {
		Body struct {
			Because
			State string `json:"state" enum:"open,no_dispatch,closed"`
		}
	},
	) (*body[done], error) {
		return doneResponse(a.Control.SetGate(ctx, in.Body.State, by(ctx, in.Body.Reason)))
	})
	register(a, access.Viewer, huma.Operation{
		OperationID: "list-audit", Method: http.MethodGet, Path: "/audit", Summary: "List audit entries, newest first", Tags: tags,
	}, func(ctx context.Context, in *struct {
		Paging
		Actor     string `query:"actor"`
		Action    string `query:"action"`
		Task      string `query:"task_id"`
		Run       string `query:"run_id"`
		Operation string `query:"operation_id"`
	},
	) (*body[list[store.AuditEntry]], error) {
		q := store.AuditQuery{
			Actor: in.Actor, Action: in.Action, TaskID: protocol.TaskID(in.Task), OperationID: protocol.OperationID(in.Operation), Limit: in.Limit,
		}
		var err error
		if q.Before, err = decodeNumber(in.Cursor); err != nil {
			return nil, err
		}
		if in.Run != "" {
			if q.RunID, err = protocol.ParseRunID(in.Run); err != nil {
				return nil, invalidField("query.run_id", "must be the id of a run")
			}
		}
		page, err := a.Control.BrowseAudit(ctx, q)
		return answer(list[store.AuditEntry]{filled(page.Entries), encodeNumber(page.Next), page.Partial}, err)
	})
}
