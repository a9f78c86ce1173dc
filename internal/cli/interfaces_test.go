//go:build ci

package cli_test

import (
	"cmp"
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
)

// action is one operator action in the syntax of each interface, without its reason.
type action struct {
	name, state       string
	cli, api, console string
	status            int
	// want is the audited action, or a part of the error message.
	want string
}

const decide = "/decide operation=$PATH&revision=$REV&digest=$DIGEST&confirm=-0/1&act="

var oversized = `"` + strings.Repeat("x", protocol.MaxSignalBytes-1) + `"`

var actions = []action{
	{
		"confirm", "unknown", `op resolve $OP --happened --remote-id m1`,
		`/operations/$PATH/resolve {"revision":$REV,"happened":true,"remote_id":"m1",`,
		decide + "happened&remote_id=m1", 200, "resolve",
	},
	{
		"confirm without id", "unknown", `op resolve $OP --happened --no-remote-id`,
		`/operations/$PATH/resolve {"revision":$REV,"happened":true,"no_remote_id":true,`,
		decide + "happened&no_remote_id=1", 200, "resolve",
	},
	{
		"id and no id", "unknown", `op resolve $OP --happened --remote-id m1 --no-remote-id`,
		`/operations/$PATH/resolve {"revision":$REV,"happened":true,"remote_id":"m1","no_remote_id":true,`,
		decide + "happened&remote_id=m1&no_remote_id=1", 422, "stated to have none",
	},
	{
		"stale revision", "unknown", `op resolve $OP --did-not-happen --revision 0`,
		`/operations/$PATH/resolve {"revision":0,"happened":false,`,
		"/decide operation=$PATH&revision=0&confirm=-0/1&act=did_not_happen", 409, "revision",
	},
	{
		"resend", "unknown", `op resend $OP --accept-duplicate`,
		`/operations/$PATH/resend {"revision":$REV,"accept_duplicate":true,`,
		decide + "resend&accept_duplicate=1", 200, "authorize",
	},
	{
		"settle", "unknown", `op settle $OP --external T1`,
		`/operations/$PATH/settle {"revision":$REV,"external":"T1",`,
		decide + "settle&external=T1", 200, "settle",
	},
	{
		"settle without reference", "unknown", `op settle $OP`,
		`/operations/$PATH/settle {"revision":$REV,`,
		decide + "settle", 422, "or an external reference",
	},
	{
		"allow a repeat", "once", `op allow-repeat $OP`,
		`/operations/$PATH/allow-repeat {`,
		decide + "allow_repeat", 200, "allow_repeat",
	},
	{
		"allow a needless repeat", "held", `op allow-repeat $OP`,
		`/operations/$PATH/allow-repeat {`,
		decide + "allow_repeat", 409, "no once_within",
	},
	{
		"query", "queryable", `op query $OP`,
		`/operations/$PATH/query {`,
		decide + "query", 200, "query",
	},
	{
		"assign", "held", `op assign $OP --to ann`,
		`/operations/$PATH/assign {"revision":$REV,"to":"ann",`,
		decide + "assign&to=ann", 200, "assign",
	},
	{
		"snooze", "held", `op snooze $OP --for 2d`,
		`/operations/$PATH/snooze {"revision":$REV,"for":"2d",`,
		decide + "snooze&for=2d", 200, "snooze",
	},
	{
		"snooze too long", "held", `op snooze $OP --for 8d`,
		`/operations/$PATH/snooze {"revision":$REV,"for":"8d",`,
		decide + "snooze&for=8d", 422, "must be above zero and at most 7 days",
	},
	{
		"approve", "held", `op approve $OP --valid-for 7d`,
		`/operations/$PATH/approve {"request_digest":"$DIGEST","valid_for":"7d",`,
		decide + "approve&valid_for=7d", 200, "approve",
	},
	{
		"approve too long", "held", `op approve $OP --valid-for 31d`,
		`/operations/$PATH/approve {"request_digest":"$DIGEST","valid_for":"31d",`,
		decide + "approve&valid_for=31d", 422, "must be above zero and at most 30 days",
	},
	{
		"deny", "held", `op deny $OP`,
		`/operations/$PATH/deny {"request_digest":"$DIGEST",`,
		decide + "deny", 200, "deny",
	},
	{
		"acknowledge nothing", "held", `op acknowledge $OP`,
		`/operations/$PATH/acknowledge {`,
		decide + "acknowledge", 409, "contradict",
	},
	{
		"cancel", "held", `run cancel $RUN`,
		`/runs/$RUN/cancel {`,
		"/runs/$RUN/cancel confirm=$TAIL", 200, "cancel",
	},
	{
		"retry", "cancelled", `task retry $TASK`,
		`/tasks/$TASK/retry {`,
		"/retry task=$TASK", 200, "retry",
	},
	{
		"cancel by filter", "held", `run cancel --status pending`,
		`/bulk/cancel {"status":"pending",`,
		"/bulk/cancel?status=pending ", 200, "cancel",
	},
	{
		"retry succeeded runs by filter", "held", `task retry --status succeeded`,
		`/bulk/retry {"status":"succeeded",`,
		"/bulk/retry?status=succeeded ", 422, "must be one of failed, cancelled",
	},
	{
		"retry by filter", "held", `task retry --status cancelled`,
		`/bulk/retry {"status":"cancelled",`,
		"/bulk/retry?status=cancelled ", 200, "retry retry",
	},
	{
		"signal", "held", `run signal $RUN go --data {"n":1} --key k`,
		`/runs/$RUN/signals {"name":"go","data":{"n":1},"key":"k",`,
		`/runs/$RUN/signal name=go&data={"n":1}&key=k`, 200, "signal",
	},
	{
		"signal a task", "held", `run signal $TASK go`,
		`/tasks/$TASK/signals {"name":"go",`,
		"/runs/$RUN/signal name=go", 200, "signal",
	},
	{
		"signal a finished run", "cancelled", `run signal $RUN go`,
		`/runs/$RUN/signals {"name":"go",`,
		"/runs/$RUN/signal name=go", 409, "ignal run",
	},
	{
		"signal with bad JSON", "held", `run signal $RUN go --data {`,
		`/runs/$RUN/signals {"name":"go","data":{"n":1,"n":2},`,
		"/runs/$RUN/signal name=go&data={", 422, "is not valid",
	},
	{
		"signal with oversized data", "held", `run signal $RUN go --data ` + oversized,
		`/runs/$RUN/signals {"name":"go","data":` + oversized + `,`,
		"/runs/$RUN/signal name=go&data=" + oversized, 422, "1 MiB",
	},
	{
		"signal with a bad name", "held", `run signal $RUN a/b`,
		`/runs/$RUN/signals {"name":"a/b",`,
		"/runs/$RUN/signal name=a/b", 422, "signal name",
	},
	{
		"answer without a question", "held", `run signal $RUN go --question ask`,
		`/runs/$RUN/signals {"name":"go","question":"ask",`,
		"/runs/$RUN/signal name=go&question=ask", 409, "is not open",
	},
	{
		"retry a live run", "held", `task retry $TASK`,
		`/tasks/$TASK/retry {`,
		"/retry task=$TASK", 409, "task-",
	},
	{
		"retry a missing task", "held", `task retry absent`,
		`/tasks/absent/retry {`,
		"/retry task=absent", 404, "absent",
	},
	{
		"pause queue", "held", `queue pause q`,
		`/queues/q/pause {`,
		"/queues/pause queue=q", 200, "pause_queue",
	},
	{
		"resume queue", "held", `queue resume q`,
		`/queues/q/resume {`,
		"/queues/resume queue=q", 200, "resume_queue",
	},
	{
		"pause tool", "held", `tool pause t --for 1d`,
		`/tools/t/pause {"for":"1d",`,
		"/tools/pause tool=t&for=1d", 200, "pause_tool",
	},
	{
		"resume tool", "held", `tool resume t`,
		`/tools/t/resume {`,
		"/tools/resume tool=t", 200, "resume_tool",
	},
}

// perform creates an operation in the action's state, and applies the action to it.
func (s *served) perform(via string, a action) (status int, output, audited string) {
	s.t.Helper()
	tool := strings.ReplaceAll(a.name, " ", "-")
	var id protocol.OperationID
	switch a.state {
	case "unknown":
		id = s.Doubt(tool, unsafeTool, `{}`)
	case "once":
		id = s.Plan(tool, tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1, OnceWithinMS: 3_600_000}, `{}`)[0]
		s.Succeed(tool)
	case "queryable":
		id = s.Doubt(tool, queryTool, `{}`)
	default:
		id = s.Plan(tool, approvalTool, `{}`)[0]
	}
	if a.state == "cancelled" {
		s.Cancel(id)
	}
	run := s.Column(id, "run_id")
	values := strings.NewReplacer("$OP", string(id), "$PATH", url.PathEscape(string(id)), "$RUN", run, "$TAIL", run[32:],
		"$REV", s.Column(id, "revision"), "$DIGEST", s.Column(id, "request_digest"),
		"$TASK", s.Text(`SELECT task_id FROM leasehold.agent_runs WHERE run_id = $1`, run))
	requests := map[string]string{"api": a.api + `"reason":"` + tool + `"}`, "console": a.console + "&reason=" + tool}
	status, output = s.through(via, values.Replace(cmp.Or(requests[via], a.cli+" --reason "+tool)))
	return status, output, s.Text(`SELECT coalesce(string_agg(action, ' '), '') FROM leasehold.audit_log WHERE actor = 'otto' AND reason = $1`, tool)
}

func TestActionsAgreeAcrossInterfaces(t *testing.T) {
	t.Parallel()
	for _, via := range []string{"cli", "remote-cli", "api", "console"} {
		t.Run(via, func(t *testing.T) {
			t.Parallel()
			s := serve(t)
			for _, a := range actions {
				status, output, audited := s.perform(via, a)
				if status != a.status || status == 200 && audited != a.want || status != 200 && (audited != "" || !strings.Contains(output, a.want)) {
					t.Errorf("%s: status %d, audited %q; want %d, %q\n%s", a.name, status, audited, a.status, a.want, output)
				}
			}
			if stored := s.Text(`SELECT string_agg(data::text, ' ' ORDER BY event_id) FROM leasehold.run_events`); stored != `{"n": 1} null` {
				t.Errorf("stored signals: %.100s", stored)
			}
			// The release accepts this call everywhere except in the console.
			_, output, audited := s.perform(via, action{
				name: "omit id", state: "unknown", cli: "op resolve $OP --happened",
				api: `/operations/$PATH/resolve {"revision":$REV,"happened":true,`, console: decide + "happened",
			})
			if !strings.Contains(output, "is missing") || (audited == "") != (via == "console") {
				t.Errorf("without a remote id: audited %q\n%s", audited, output)
			}
		})
	}
}
