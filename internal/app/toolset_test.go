package app

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// named returns a function tool whose result is the name of the process that ran it.
func named(tool, process string, o functool.Options) tools.Factory {
	return functool.New(tool, o, func(context.Context, struct{}) (string, error) { return process, nil })
}

// withoutCredentials returns f as it behaves in a process that lacks the tool's secrets.
func withoutCredentials(f tools.Factory) tools.Factory {
	f.New = func(string, any, tools.Deps) (tools.Adapter, tools.Capabilities, error) {
		return nil, tools.Capabilities{}, errors.New("the token is not set")
	}
	return f
}

func writeTemp(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// startSender runs a role with one setting of the senders section, until stop is called or the test ends.
func startSender(t *testing.T, scene *ledgertest.Scene, role Role, setting, more string) (p running, stop func()) {
	t.Helper()
	file := writeTemp(t, fmt.Sprintf("http: {listen: '127.0.0.1:0'}\ndatabase: {dsn: %q, max_conns: 3, roles: {callback: {dsn: %q}}}\n%s",
		scene.DB.DSN(string(role.Name)), scene.DB.DSN("callback"), more))
	p = inProcess(t, role, "--config", file, "--set", "senders."+setting, "--set", "dispatcher.poll_interval=50ms",
		"--set", "reconciler.interval=50ms", "--set", "reconciler.stats_interval=100ms", "--set", "reconciler.backoff_base=50ms")
	p.log.wait(t, "role started")
	stopped := false
	stop = func() {
		if !stopped {
			stopped = true
			p.signal(syscall.SIGTERM)
			if code := p.exit(t); code != ExitOK {
				t.Errorf("exit code %d", code)
			}
		}
	}
	t.Cleanup(stop)
	return p, stop
}

func awaitResult(t *testing.T, scene *ledgertest.Scene, id protocol.OperationID, want string) {
	t.Helper()
	scene.Until("the call's success", func() bool { return scene.Status(id) == protocol.OperationSucceeded })
	if got := scene.Column(id, "result"); got != want {
		t.Errorf("result %s, want %s", got, want)
	}
}

func TestOnlyTheProcessesOfAToolSendAndResendItsCalls(t *testing.T) {
	t.Parallel()
	scene := ledgertest.New(t)
	read := functool.Options{ReadOnly: true}
	capabilities := tools.Capabilities{Class: tools.ClassNone, ReadOnly: true, MaxRequestMS: 60_000}
	general := []tools.Factory{named("mail", "general", read), withoutCredentials(named("export", "general", read))}
	export, mail := scene.Plan("export", capabilities, `{}`)[0], scene.Plan("mail", capabilities, `{}`)[0]

	startSender(t, scene, Dispatcher(general), "except_tools=export", "")
	reconciler, _ := startSender(t, scene, Reconciler(general), "except_tools=export", "")
	awaitResult(t, scene, mail, "general")
	// The backlog has the tool's name, although no process serves the tool.
	metrics := reconciler.url(t) + "/metrics"
	until(t, metrics, 200, `leasehold_operations_prepared{tool="export"} 1`)
	until(t, metrics, 200, `leasehold_operations_prepared{tool="other"} 0`)

	failing := functool.New("export", read, func(context.Context, struct{}) (string, error) { return "", errors.New("reset") })
	startSender(t, scene, Dispatcher([]tools.Factory{general[0], failing}), "only_tools=export", "")
	until(t, metrics, 200, `leasehold_operations_unknown{tool="export"} 1`)

	startSender(t, scene, Reconciler([]tools.Factory{general[0], named("export", "own", read)}), "only_tools=export", "")
	awaitResult(t, scene, export, "own")
}

func TestRulesOfALeftOutToolOutlastItsOwnProcesses(t *testing.T) {
	t.Parallel()
	scene := ledgertest.New(t)
	linked := []tools.Factory{named("mail", "", functool.Options{}), named("export", "", functool.Options{Approval: true})}
	check := func(when string) {
		t.Helper()
		fleet, err := rules.On(scene.Operator.Pool()).Fleet(t.Context())
		if err != nil || !fleet.For("export").Approval || !slices.Contains(fleet.LiveTools, "export") || len(fleet.Differences)+len(fleet.Sources) > 0 {
			t.Errorf("%s: %+v, %v", when, fleet, err)
		}
	}
	startSender(t, scene, Dispatcher(linked), "except_tools=export", "")
	check("before the tool's dispatcher starts")
	_, stop := startSender(t, scene, Dispatcher(linked), "only_tools=export", "")
	check("while it runs")
	stop()
	scene.Exec(`UPDATE leasehold.rule_reports SET outlived = '1 minute'`)
	startSender(t, scene, Reconciler(linked), "except_tools=export", "") // its report ends those of stopped processes
	check("after its report has lapsed")
}

// The older dispatcher lacks the data rule. If it counted as the tool's leading sender, the other would wait for it forever.
func TestAProcessThatLeavesAToolOutDoesNotLeadItsSenders(t *testing.T) {
	t.Parallel()
	scene := ledgertest.New(t)
	linked := []tools.Factory{named("export", "own", functool.Options{})}
	startSender(t, scene, Dispatcher(linked), "except_tools=export", "")
	startSender(t, scene, Dispatcher(linked), "only_tools=export", "tools: [{name: export, kind: func, data: {result: {/token: mask}}}]")
	awaitResult(t, scene, scene.Plan("export", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 60_000}, `{}`)[0], "own")
}

func TestReconcilerReceivesCallbacksOfALeftOutTool(t *testing.T) {
	t.Parallel()
	scene := ledgertest.New(t)
	linked := []tools.Factory{withoutCredentials(named("charge", "", functool.Options{}))}
	p, _ := startSender(t, scene, Reconciler(linked), "except_tools=charge", fmt.Sprintf(
		"reconciler: {callbacks: {listen: '127.0.0.1:0'}}\ntools: [{name: charge, kind: func, callback: {secrets: [{file: %q}]}}]", writeTemp(t, callbackSecret)))
	at := "http://" + p.log.wait(t, "callbacks are received")["listen"].(string)
	until(t, p.url(t)+"/readyz", 200, `"callbacks":"ok"`)
	// Only a callback with a known tool and a valid signature reaches the database.
	if status, body := call(t.Context(), t, at); status != 404 || !strings.Contains(body, "unknown_operation") {
		t.Errorf("answered %d %s", status, body)
	}
}

func loadReconciler(t *testing.T, linked []tools.Factory, content string) *config.Config {
	t.Helper()
	cfg, err := Reconciler(linked).load(config.Options{File: writeTemp(t,
		"database: {dsn: 'postgres://localhost/a', roles: {callback: {dsn: 'postgres://localhost/a'}}}\n"+content)})
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestCallbacksOfALeftOutToolFollowItsDataPolicy(t *testing.T) {
	t.Parallel()
	cfg := loadReconciler(t, []tools.Factory{named("charge", "", functool.Options{})}, fmt.Sprintf(`
senders: {except_tools: [charge]}
reconciler: {callbacks: {listen: '127.0.0.1:0'}}
tools: [{name: charge, kind: func, data: {result: {/card: mask}}, callback: {secrets: [{file: %q}]}}]`, writeTemp(t, callbackSecret)))
	known, err := callbackTools(cfg, ledgertest.Registry(t))
	if err != nil || known["charge"].Guard == nil {
		t.Fatalf("%+v, %v", known, err)
	}
	id, err := protocol.NewOperationID("default", ledgertest.HistoryRun(1), "pay", 1)
	if err != nil {
		t.Fatal(err)
	}
	kept := known["charge"].Guard.Keep(id, tools.Outcome{Kind: tools.Succeeded, Result: json.RawMessage(`{"card":"4242","paid":true}`)})
	if got := string(kept.Result); strings.Contains(got, "4242") || !strings.Contains(got, "paid") {
		t.Errorf("stores %s", got)
	}
}

func TestALeftOutNotificationToolIsStillChecked(t *testing.T) {
	t.Parallel()
	linked := []tools.Factory{named("page", "", functool.Options{Approval: true})}
	cfg := loadReconciler(t, linked, "senders: {except_tools: [page]}\nnotify: [{tool: page}]")
	if _, err := Reconciler(linked).Prepare(cfg, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "neither approval") {
		t.Errorf("got %v", err)
	}
}

// describing is an adapter whose description is its tool's name.
type describing struct {
	remote

	name string
}

func (d describing) Describe(context.Context) (protocol.ToolDescription, error) {
	return protocol.ToolDescription{Description: d.name}, nil
}

func TestDescribeToolCoversLeftOutTools(t *testing.T) {
	t.Parallel()
	linked := []tools.Factory{named("export", "", functool.Options{})}
	for _, name := range []string{"crm", "files", "vault"} {
		f := named(name, "", functool.Options{})
		f.Describer = true
		f.New = func(string, any, tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			return describing{name: name}, tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 1000}, nil
		}
		linked = append(linked, f)
	}
	linked[3] = withoutCredentials(linked[3])
	served := func(only string) *tools.Registry {
		set, err := newToolset(loadReconciler(t, linked, "senders: {only_tools: ["+only+"]}"), linked, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			t.Fatal(err)
		}
		return set.served
	}
	if names := served("export").Names(); !slices.Equal(names, []string{"export"}) {
		t.Errorf("a process without a self-describing tool serves %v", names)
	}
	reg := served("crm")
	if names := reg.Names(); !slices.Equal(names, []string{"crm", protocol.DescribeTool}) {
		t.Fatalf("serves %v", names)
	}
	describe, _ := reg.Get(protocol.DescribeTool)
	for name, describes := range map[string]bool{"crm": true, "files": true, "vault": false} {
		got := describe.Adapter.Call(t.Context(), tools.Request{Body: fmt.Appendf(nil, `{"tool":%q}`, name)})
		if describes && !strings.Contains(string(got.Result), name) || !describes && got.Kind != tools.Unknown {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
