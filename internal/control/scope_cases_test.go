package control_test

import "github.com/leasehold/leasehold/internal/access"

// reach says how a route treats a user who is limited to tenants.
type reach int

const (
	// neutral shows no tenant's data.
	neutral reach = iota
	// byID names a tenant's work. That of another tenant gets the response of work that does not exist.
	byID
	// listing shows or changes only the work of the user's tenants.
	listing
	// creating is refused for another tenant.
	creating
	// allTenants is refused.
	allTenants
)

// roles are those that may use a route.
type roles struct {
	least     access.Role
	submitter bool
}

var (
	viewer              = roles{least: access.Viewer}
	operator            = roles{least: access.Operator}
	admin               = roles{least: access.Admin}
	viewerOrSubmitter   = roles{access.Viewer, true}
	operatorOrSubmitter = roles{access.Operator, true}
)

type accessCase struct {
	roles   roles
	reach   reach
	request string
}

// accessCases has a valid request for every route of the API and the console, and for every action of
// a form. They run in this order, so those that end work come last. tenant.expand replaces the $NAMES.
var accessCases = []accessCase{
	{viewerOrSubmitter, neutral, "GET /api/v1/me"},
	{viewer, listing, "GET /api/v1/tasks"},
	{viewer, byID, "GET /api/v1/tasks/$TASK"},
	{viewer, byID, "GET /api/v1/tasks/$TASK/runs"},
	{viewer, byID, "GET /api/v1/tasks/$TASK/effects"},
	{viewer, byID, "GET /api/v1/tasks/$TASK/cancel"},
	{viewer, byID, "GET /api/v1/tasks/$TASK/retry"},
	{viewerOrSubmitter, byID, "GET /api/v1/tasks/$TASK/result"},
	{viewerOrSubmitter, byID, "GET /api/v1/tasks/$TASK/stream"},
	{viewerOrSubmitter, byID, "GET /api/v1/tasks/$TASK/stream?progress=true"},
	{viewerOrSubmitter, byID, "GET /api/v1/tasks/$TASK/values/quote"},
	{viewer, listing, "GET /api/v1/runs"},
	{viewer, listing, "GET /api/v1/runs?before=2999-01-01T00:00:00Z"},
	{viewer, byID, "GET /api/v1/runs?task_id=$TASK"},
	{viewer, byID, "GET /api/v1/runs?tenant=$TENANT"},
	{viewer, byID, "GET /api/v1/runs/$RUN"},
	{viewer, byID, "GET /api/v1/runs/$RUN/operations"},
	{viewer, byID, "GET /api/v1/runs/$RUN/terms"},
	{viewer, byID, "GET /api/v1/runs/$RUN/journal"},
	{viewer, byID, "GET /api/v1/runs/$RUN/events"},
	{viewer, byID, "GET /api/v1/runs/$RUN/steps"},
	{viewer, listing, "GET /api/v1/operations"},
	{viewer, listing, "GET /api/v1/operations?needs_approval=true"},
	{viewer, byID, "GET /api/v1/operations?run_id=$RUN"},
	{viewer, byID, "GET /api/v1/operations/$ESCAPED"},
	{viewer, byID, "GET /api/v1/operations/$ESCAPED/events"},
	{viewer, byID, "GET /api/v1/operations/$ESCAPED/choices"},
	{viewer, listing, "GET /api/v1/inbox"},
	{viewer, listing, "GET /api/v1/inbox/runs"},
	{viewer, listing, "GET /api/v1/inbox/approvals"},
	{viewer, listing, "GET /api/v1/inbox/questions"},
	{viewer, neutral, "GET /api/v1/inbox/count"}, // see TestEveryRouteEnforcesRoleAndTenant
	{viewer, listing, "GET /api/v1/stuck"},
	{viewer, byID, "GET /api/v1/stuck?tenant=$TENANT"},
	{viewer, listing, "GET /api/v1/schedules"},
	{viewer, byID, "GET /api/v1/schedules/$SCHEDULE"},
	{viewer, listing, "GET /api/v1/audit"},
	{viewer, byID, "GET /api/v1/audit?task_id=$TASK"},
	{viewer, byID, "GET /api/v1/audit?run_id=$RUN"},
	{viewer, allTenants, "GET /api/v1/queues"},
	{viewer, allTenants, "GET /api/v1/tools"},
	{viewer, allTenants, "GET /api/v1/overview"},
	{viewer, allTenants, "GET /api/v1/fleet"},
	{viewer, allTenants, "GET /api/v1/gate"},

	{viewer, neutral, "GET /"},
	{viewer, neutral, "GET /live"},
	{viewer, byID, "GET /live?task=$TASK"},
	{viewer, listing, "GET /inbox"},
	{viewer, listing, "GET /stuck"},
	{viewer, listing, "GET /runs"},
	{viewer, byID, "GET /runs/$RUN"},
	{viewer, byID, "GET /runs/$RUN/history"},
	{viewer, byID, "GET /runs/$RUN/cancel"},
	{viewer, byID, "GET /tasks/$TASK"},
	{viewer, listing, "GET /operations"},
	{viewer, byID, "GET /operations?run=$RUN"},
	{viewer, byID, "GET /runs?workflow=$TENANT-flow"},
	{viewer, byID, "GET /operations?tool=$TENANT-tool"},
	{viewer, byID, "GET /operations/$OP"},
	{viewer, listing, "GET /schedules"},
	{viewer, byID, "GET /schedules/$SCHEDULE"},
	{viewer, listing, "GET /audit"},
	{viewer, listing, "GET /audit?action=create_schedule"},
	{viewer, byID, "GET /search?q=$TENANT"},
	{viewer, byID, "GET /search?q=$RUN"},
	{viewer, byID, "GET /search?q=$OP"},
	{operator, listing, "GET /bulk/cancel?status=live"},
	{viewer, allTenants, "GET /overview"},
	{viewer, allTenants, "GET /recovery/0"},
	{operator, allTenants, "POST /recovery/0 answer=stopped&reason=r"},
	{viewer, allTenants, "GET /tools"},
	{viewer, allTenants, "GET /fleet"},

	{operator, byID, "GET /bulk/decide?decision=deny&tool=$TENANT-tool"},
	{operator, byID, `POST /api/v1/bulk/decide {"decision":"deny","tool":"$TENANT-tool","dry_run":true}`},
	{operator, byID, `POST /api/v1/bulk/decide {"decision":"deny","tool":"$TENANT-tool","reason":"r","items":[{"operation_id":"$OP","version":"x"}]}`},
	{operator, byID, "POST /bulk/decide?decision=deny&tool=$TENANT-tool reason=r&confirm=1&item=x:$OP"},
	{operator, listing, `POST /api/v1/bulk/cancel {"status":"live","dry_run":true}`},
	{operator, listing, `POST /api/v1/bulk/continue {"status":"running","dry_run":true}`},
	{operator, listing, `POST /api/v1/bulk/retry {"status":"cancelled","dry_run":true}`},
	{operatorOrSubmitter, creating, `POST /api/v1/tasks {"task_id":"$TENANT-1","tenant_id":"$TENANT","workflow":"w"}`},
	{operatorOrSubmitter, creating, `POST /api/v1/task-batches {"tasks":[{"task_id":"$TENANT-2","tenant_id":"$TENANT","workflow":"w"}]}`},
	{operatorOrSubmitter, creating, `POST /api/v1/tasks/$TENANT-3/signals {"name":"s","start":{"task_id":"$TENANT-3","tenant_id":"$TENANT","workflow":"w"}}`},
	{operatorOrSubmitter, byID, `POST /api/v1/tasks/$TASK/signals {"name":"s"}`},
	{operatorOrSubmitter, byID, `POST /api/v1/runs/$RUN/signals {"name":"s"}`},
	{operator, byID, `POST /api/v1/runs/$RUN/continue {"reason":"r","blocked":{"reason":"r","recorded":"a","requested":"b"}}`},
	{operator, byID, `POST /api/v1/tasks/$TASK/retry {"reason":"r"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/resolve {"reason":"r","revision":0,"happened":false}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/resend {"reason":"r","revision":0}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/settle {"reason":"r","revision":0,"external":"x"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/amend {"reason":"r","request_digest":"x","request":{}}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/approve {"reason":"r","request_digest":"x","valid_for":"1h"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/deny {"reason":"r","request_digest":"x"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/acknowledge {"reason":"r"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/stop {"reason":"r"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/allow-repeat {"reason":"r"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/query {"reason":"r"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/assign {"reason":"r","revision":0,"to":"ann"}`},
	{operator, byID, `POST /api/v1/operations/$ESCAPED/snooze {"reason":"r","revision":0,"for":"1h"}`},
	{operator, allTenants, `POST /api/v1/doubts/query {"reason":"r"}`},
	{operator, allTenants, `POST /api/v1/queues/q/pause {"reason":"r"}`},
	{operator, allTenants, `POST /api/v1/queues/q/resume {"reason":"r"}`},
	{operator, allTenants, `POST /api/v1/tools/t/pause {"reason":"r","for":"1h"}`},
	{operator, allTenants, `POST /api/v1/tools/t/resume {"reason":"r"}`},
	{admin, allTenants, `PUT /api/v1/gate {"reason":"r","state":"no_dispatch"}`},
	{operator, creating, `POST /api/v1/schedules {"name":"$TENANT-new","cron":"@daily","task":{"tenant_id":"$TENANT","workflow":"w"}}`},
	{operator, creating, `POST /api/v1/schedules/acme-nightly/update {"task":{"tenant_id":"$TENANT","workflow":"w"}}`},
	{operator, byID, `POST /api/v1/schedules/$SCHEDULE/update {"cron":"@hourly"}`},
	{operator, byID, `POST /api/v1/schedules/$SCHEDULE/trigger {"key":"k"}`},
	{operator, byID, `POST /api/v1/schedules/$SCHEDULE/pause {}`},
	{operator, byID, `POST /api/v1/schedules/$SCHEDULE/resume {}`},
	{operator, byID, `POST /api/v1/schedules/$SCHEDULE/delete {}`},

	{operator, byID, "POST /runs/$RUN/signal reason=r&name=s"},
	{operator, byID, "POST /runs/$RUN/message reason=r&text=t"},
	{operator, byID, "POST /runs/$RUN/continue reason=r&mismatch=r"},
	{admin, byID, "POST /runs/$RUN/reveal reason=r&question=ask"},
	{operator, byID, "POST /retry reason=r&task=$TASK"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=happened&no_remote_id=1"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=did_not_happen&confirm=ay/1"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=resend&confirm=ay/1"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=settle&external=x"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=approve&digest=x&valid_for=1h"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=deny&digest=x"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=acknowledge"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=allow_repeat"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=stop"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=query"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=assign&to=bob"},
	{operator, byID, "POST /decide reason=r&operation=$OP&revision=0&act=snooze&for=1h"},
	{operator, byID, "POST /care reason=r&act=snooze&for=1h&seen=revision%3D0%26id%3D$OP"},
	{operator, allTenants, "POST /query reason=r&tool=t"},
	{operator, allTenants, "POST /tools/pause reason=r&tool=t&for=1h"},
	{operator, allTenants, "POST /tools/resume reason=r&tool=t"},
	{operator, allTenants, "POST /queues/pause reason=r&queue=q"},
	{operator, allTenants, "POST /queues/resume reason=r&queue=q"},
	{admin, allTenants, "POST /gate reason=r&state=open"},
	{operator, creating, `POST /schedules reason=r&name=$TENANT-new&cron=@daily&task={"tenant_id":"$TENANT","workflow":"w"}`},
	{operator, byID, "POST /schedules/$SCHEDULE/update reason=r&cron=@hourly"},
	{operator, byID, "POST /schedules/$SCHEDULE/trigger reason=r&key=k"},
	{operator, byID, "POST /schedules/$SCHEDULE/pause reason=r"},
	{operator, byID, "POST /schedules/$SCHEDULE/resume reason=r"},
	{operator, byID, "POST /schedules/$SCHEDULE/delete reason=r"},

	{operator, byID, `POST /api/v1/runs/$RUN/cancel {"reason":"r"}`},
	{operator, byID, `POST /api/v1/tasks/$TASK/cancel {"reason":"r"}`},
	{operator, byID, "POST /runs/$RUN/cancel reason=r&confirm=$TAIL"},
	{operator, byID, `POST /api/v1/tasks/$TASK/cancel-keeping-effects {"reason":"r"}`},
	{operator, byID, "POST /runs/$RUN/cancel-keeping-effects reason=r&confirm=$TAIL"},
	{operator, byID, "POST /bulk/cancel?workflow=$TENANT-flow reason=r"},
	{operator, byID, "POST /bulk/retry?status=cancelled&workflow=$TENANT-flow reason=r"},
}
