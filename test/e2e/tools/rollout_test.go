//go:build release

package tools_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestWorkerWithoutAnEncryptRuleLeavesTheCallToAnother(t *testing.T) {
	t.Parallel()
	w, keys := labtest.New(t, &programs), t.TempDir()
	w.Leasehold(nil, "keys", "new", "--dir", keys).Must(t)
	w.AddTool("pay", lab.NewTool(t), tools.ClassNone, nil)
	w.AddTool("mail", lab.NewTool(t), tools.ClassNone, nil)
	// The task is older than the rule, which would refuse its plain value.
	run := w.Submit(store.NewTask{AvailableAt: time.Now().Add(time.Hour), Input: []byte(`{"steps": [{"id": "pay", "tool": "pay", "request": {"card": "card-4242"}}]}`)})
	old := w.Start("worker").Ready()
	w.Policy("pay", map[string]any{"request": map[string]string{"/card": "encrypt"}})
	keyset := func(name string) lab.Option {
		return lab.Set("data."+name+"_keyset_file", filepath.Join(keys, name+"_keyset"))
	}
	w.Start("dispatcher", keyset("seal"), keyset("digest"), keyset("open")).AwaitLog("role started")

	w.Exec(`UPDATE leasehold.run_queue SET available_at = now()`)
	old.AwaitLog("run needs a rule that this worker cannot apply")
	w.UntilRun(w.Submit(store.NewTask{Input: lab.Chain("mail", 1)}), protocol.RunSucceeded)
	w.Until("the old worker's metric shows the difference", func() bool { return old.Ready().Metric("leasehold_differing_rules") == 1 })
	listed := w.Leasehold(w.AsOperator(), "tool", "list").Errors
	if !strings.Contains(listed, "pay: in force: encrypt request/card") || !strings.Contains(listed, "pay: worker ") {
		t.Errorf("tool list says:\n%s", listed)
	}
	if shown := w.Leasehold(w.AsOperator(), "run", "show", run.String(), "-o", "json").Must(t); strings.Contains(shown, "card-4242") {
		t.Errorf("a CLI without the policy shows %s", shown)
	}

	w.Start("worker", keyset("seal"), keyset("digest")).Ready()
	old.Terminate()
	w.UntilRun(run, protocol.RunSucceeded)
	if n := w.Number(`SELECT count(*) FROM leasehold.tool_operations o WHERE strpos(o::text, 'card-4242') > 0`); n != 0 {
		t.Error("the operation has the plain value")
	}
}

func TestNewIntentKeyHoldsTheCallOfAnEarlierTask(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	start := func(capabilities string) *lab.Process {
		const config = `{http: {listen: "127.0.0.1:0"}, tools: [{name: pay, kind: http, config: {url: "http://127.0.0.1:1", timeout: 1s, capabilities: {%s}}}]}`
		return w.Start("worker", lab.WithFile(w.File(fmt.Sprintf(config, capabilities)))).Ready()
	}
	old := start("")
	old.AwaitLog("role started")
	old.Terminate()
	old.Wait()
	if w.Number(`SELECT count(*) FROM leasehold.process_reports WHERE expires_at > now()`) != 0 {
		t.Error("a stopped worker counts as running")
	}
	plan := []byte(`{"steps": [{"id": "pay", "tool": "pay", "request": {}}]}`)
	earlier := w.Submit(store.NewTask{Input: plan})
	start("once_within: 1h, intent_key: /invoice")
	w.Until("the call is held", func() bool {
		return w.Number(`SELECT count(*) FROM leasehold.tool_operations WHERE hold = 'rule' AND operation_id = $1`, string(lab.OpID(earlier, "pay"))) == 1
	})
	w.UntilRun(w.Submit(store.NewTask{Input: plan, MaxAttempts: 1}), protocol.RunFailed)
}
