//go:build ci

package install_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/e2e/internal/installtest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// recommended leaves all timing at its default.
const recommended = `
http: {listen: "127.0.0.1:0"}
contract: {witness_file: %[1]q}
console: {listen: "127.0.0.1:0", public_url: "https://leasehold.example", tokens: "shop submitter %[2]s tools=pay,mail\nann operator %[3]s"}
notify: [{tool: chat}]
tools:
  - {name: chat, kind: http, config: {url: "%[4]s/effects", capabilities: {class: none, read_only: true}}}
  - {name: mail, kind: http, config: {url: "%[5]s/effects", capabilities: {class: none}}}
  - name: pay
    kind: http
    config:
      url: %[5]s/effects
      query: {url: "%[5]s/effects"}
      capabilities: {class: operation_query, max_request: 1m, approval: true}
`

const order = `
task_id: order
workflow: plan
input:
  steps:
    - {id: charge, tool: pay, request: {amount: 49}}
    - {id: receipt, tool: mail, request: {charge: {$ref: "steps.charge#/id"}}}
`

// The set-up is that of the manual: a restricted migrator, a login for each role and the shipped PgBouncer file.
func TestRecommendedSetUpCompletesAnOrder(t *testing.T) {
	t.Parallel()
	s := installtest.NewServer(t, &programs, installtest.GuideSQL(t))
	s.Install(t)
	w := labtest.On(t, pgtest.NewPooler(t, s, "exec"), &programs)
	chat := lab.NewTool(t)
	service := lab.NewTool(t)
	service.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "charge" {
				a.Drop()
			}
		}
	})
	shop, shopDigest := access.NewToken()
	ann, annDigest := access.NewToken()
	file := w.File(fmt.Sprintf(recommended, filepath.Join(t.TempDir(), "witness"), shopDigest, annDigest, chat.URL, service.URL))
	processes := startAll(w, file)
	console := processes[0].AwaitLog(`http://127\.0\.0\.1:\d+`)
	as := func(token string, args ...string) {
		w.Leasehold([]string{"LEASEHOLD_SERVER=" + console, "LEASEHOLD_TOKEN=" + token}, args...).Must(t)
	}

	as(shop, "task", "create", "-f", w.File(order))
	run := w.ActiveRun("order")
	charge := lab.OpID(run, "charge")
	w.Until("the approver is notified", func() bool { return len(chat.All()) > 0 })
	if n := len(service.All()); n > 0 {
		t.Fatalf("%d calls were sent before the approval", n)
	}
	as(ann, "operation", "approve", string(charge), "--reason", "the amount is right")
	w.UntilRun(run, protocol.RunSucceeded)

	if told := chat.All(); len(told) != 1 || !strings.Contains(string(told[0].Body), "needs approval to call `pay`") {
		t.Errorf("%d notifications; the first is %s", len(told), told[0].Body)
	}
	if sent := service.All(); len(sent) != 2 || !strings.Contains(string(sent[1].Body), "r-"+string(charge)) {
		t.Errorf("want one charge and its receipt, got %+v", sent)
	}
	if by := w.Op(charge).ResolvedBy; by != "query" {
		t.Errorf("the lost response was resolved by %q", by)
	}
	w.Leasehold(w.AsOperator(), "doctor").Must(t)
	for _, p := range processes {
		if p.Count(`"msg":"failed to`)+p.Count(`"level":"ERROR"`) > 0 {
			t.Errorf("%s has logged a problem", p.Name)
		}
	}
}

// startAll starts a console, and then each role.
func startAll(w *lab.World, file string) []*lab.Process {
	all := []*lab.Process{w.StartOther("leasehold", "console", "--config", file, "--set", "database.dsn="+w.DB.DSN("operator"))}
	for _, role := range []string{"worker", "dispatcher", "reconciler"} {
		all = append(all, w.Start(role, lab.WithFile(file)).Ready())
	}
	return all
}
