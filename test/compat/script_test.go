//go:build compat

package compat_test

// command is a line of a user's script. In args, {TASK} is the id of the task's run, and
// {TASK/STEP} that of an operation. Files are those of scriptFiles.
type command struct {
	// code is the release's exit code.
	code int
	args string
	// varies matches the positions, as failures print them, whose values may differ. They must keep their type.
	varies string
}

// all is a value of varies.
const all = "."

var scriptFiles = map[string]string{
	"new.yaml":      `{task_id: new, workflow: gated, input: {}, labels: {team: a}}`,
	"changed.yaml":  `{task_id: new, workflow: other}`,
	"invalid.yaml":  `{task_id: invalid, workflow: gated, colour: red}`,
	"finished.yaml": `{task_id: finished, workflow: order, input: 0}`,
	"failed.yaml":   `{task_id: failed, workflow: plan, input: {steps: [{id: s, tool: missing, request: {}}]}}`,
	"template.yaml": `{workflow: gated, input: {}}`,
	"request.json":  `{"task": "amended"}`,
	"config.yaml":   `{worker: {colour: red}}`,
}

// script runs in order, on the data of storeScriptData.
var script = []command{
	{code: 0, args: "version", varies: all},
	{code: 2, args: "frobnicate"},
	{code: 2, args: "task list --frobnicate"},
	{code: 2, args: "task show"},
	{code: 1, args: "task list --set database.dsn=postgres://nobody@/none?host=/nonexistent"},
	{code: 0, args: "config validate"},
	{code: 2, args: "config validate --config config.yaml"},
	{code: 0, args: "size --operations 100 --runs 1000", varies: "column 2"},
	{code: 0, args: "migrate status", varies: "/(migrations|target|version)$|protocol|row"},
	{code: 0, args: "doctor", varies: "/checks|/title|/meaning|/action|/detail|column 3"},
	{code: 0, args: "failover status"},
	{code: 0, args: "archive status", varies: "bytes|row [3467] column 0"},
	{code: 0, args: "archive check"},
	{code: 0, args: "archive show {archived}"},

	{code: 0, args: "task list"},
	{code: 0, args: "task list --limit 2"},
	{code: 0, args: "task show continued"},
	{code: 0, args: "task show archived"},
	{code: 3, args: "task show absent"},
	{code: 0, args: "run list", varies: "/cause/summary|column 8"},
	{code: 0, args: "run list --status failed"},
	{code: 2, args: "run list --limit many"},
	{code: 0, args: "run show {finished}"},
	{code: 0, args: "run show {archived}"},
	{code: 0, args: "run show failed"},
	{code: 0, args: "run show signals", varies: "duration_ms"},
	{code: 0, args: "run show parent", varies: "duration_ms"},
	{code: 0, args: "run show second"},
	{code: 0, args: "run show handled", varies: "duration_ms"},
	{code: 0, args: "run show agent", varies: "duration_ms"},
	{code: 3, args: "run show absent"},
	{code: 0, args: "run questions"},
	{code: 0, args: "run blocked"},
	{code: 0, args: "run watch finished"},
	{code: 6, args: "run watch failed"},
	{code: 4, args: "run watch signals --timeout 5s", varies: all},
	{code: 0, args: "operation list"},
	{code: 0, args: "operation list --needs-approval"},
	{code: 0, args: "operation list --needs-person"},
	{code: 0, args: "operation show {finished/charge}"},
	{code: 0, args: "operation show {lost/a}", varies: "not_before_ms"},
	{code: 3, args: "operation show {finished/absent}"},

	{code: 0, args: "task create -f new.yaml"},
	{code: 0, args: "task create -f new.yaml"},
	{code: 4, args: "task create -f changed.yaml"},
	{code: 2, args: "task create -f invalid.yaml"},
	{code: 2, args: "task create -f absent.yaml"},
	{code: 0, args: "task create -f finished.yaml --wait"},
	{code: 6, args: "task create -f failed.yaml --wait"},
	{code: 0, args: "task list --label team=a"},
	{code: 0, args: "run cancel --label team=a --dry-run"},
	{code: 0, args: "run cancel {holder} --reason test"},
	{code: 7, args: "run watch holder"},
	{code: 4, args: "run cancel {finished} --reason test"},
	{code: 0, args: "task retry failed --reason test"},
	{code: 4, args: "task retry signals --reason test"},
	{code: 3, args: "task retry absent --reason test"},
	{code: 0, args: "run signal signals deposit --data 5 --key k"},
	{code: 0, args: "run signal signals deposit --data 5 --key k"},
	{code: 4, args: "run signal signals deposit --data 6 --key k"},
	{code: 2, args: "run signal signals deposit --data not-json"},
	{code: 4, args: "run signal finished deposit --data 5"},
	{code: 4, args: "run continue {signals} --reason test"},

	{code: 2, args: "operation approve {held/a}"},
	{code: 0, args: "operation approve {held/a} --reason test"},
	{code: 0, args: "operation deny {held/b} --reason test"},
	{code: 4, args: "operation approve {held/b} --reason test"},
	{code: 0, args: "operation amend {held/c} --request request.json --reason test"},
	{code: 0, args: "operation assign {lost/a} --to ann --reason test"},
	{code: 0, args: "operation snooze {lost/a} --for 1h --reason test"},
	{code: 0, args: "operation resolve {lost/a} --happened --remote-id r-1 --reason test"},
	{code: 4, args: "operation resolve {finished/charge} --did-not-happen --reason test"},
	{code: 0, args: "operation resend {lost/b} --accept-duplicate --reason test"},

	{code: 0, args: "schedule create yearly --cron @yearly -f template.yaml"},
	{code: 4, args: "schedule create yearly --cron @daily -f template.yaml"},
	{code: 2, args: "schedule create never --cron never -f template.yaml"},
	{code: 0, args: "schedule pause yearly --reason test"},
	{code: 0, args: "schedule list"},
	{code: 0, args: "schedule resume yearly"},
	{code: 0, args: "schedule show yearly"},
	{code: 0, args: "schedule delete yearly"},
	{code: 3, args: "schedule show yearly"},

	{code: 0, args: "queue pause default --reason test"},
	{code: 0, args: "queue list"},
	{code: 0, args: "queue resume default --reason test"},
	{code: 0, args: "tool pause pay --reason test"},
	{code: 0, args: "tool list"},
	{code: 0, args: "tool resume pay --reason test"},
	{code: 0, args: "failover close --reason test"},
	{code: 4, args: "failover status"},
	{code: 0, args: "failover open --reason test"},
}
