//go:build release

package tools_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// The planted secrets. The short one is searched for only as a whole value.
const (
	plantedCard  = "4000056655665556"   // encrypted in a request
	plantedCode  = "73915"              // encrypted in a request, a number
	plantedToken = "tok_live_9f8e7d6c"  // encrypted in a result, and in the next request
	plantedIBAN  = "DE8937040044053201" // masked in a result
	plantedName  = "Plantagenet-Roe"    // omitted from logs
)

func TestSecretsReachToolButNoOutputLogMetricOrDump(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	service := lab.NewTool(t)
	service.Change(func(f *lab.Tool) {
		// The tool echoes every secret, both in fields and in free text.
		f.Reply = func(a *lab.Arrival) json.RawMessage {
			return json.RawMessage(fmt.Sprintf(
				`{"id":"r-%s","token":%q,"iban":%q,"holder":%q,"again":{"card":%q,"code":%s},"said":"charged card %s of %s"}`,
				a.Step, plantedToken, plantedIBAN, plantedName, plantedCard, plantedCode, plantedCard, plantedName))
		}
		f.Committed = func(a *lab.Arrival) {
			if a.Step == "charge" && a.N == 1 {
				a.Drop() // so that the reconciler has to query
			}
		}
	})
	w.AddTool("pay", service, tools.ClassOperationQuery, nil)
	w.Policy("pay", map[string]any{
		"request":  map[string]any{"/card/number": "encrypt", "/code": "encrypt", "/holder": "omit-from-logs"},
		"result":   map[string]any{"/token": "encrypt", "/iban": "mask", "/holder": "omit-from-logs"},
		"evidence": map[string]any{"/body": "encrypt"},
	})
	w.AddTool("use", service, tools.ClassNone, nil)
	w.Policy("use", map[string]any{
		"request": map[string]any{"/token": "encrypt"},
		"result":  map[string]any{"/token": "encrypt", "/iban": "mask", "/again": "encrypt", "/said": "mask", "/holder": "omit-from-logs"},
	})

	// Create and rotate keys. Processes that decrypt get the new key before any process encrypts
	// with it.
	first, second := t.TempDir(), t.TempDir()
	w.Leasehold(nil, "keys", "new", "--dir", first).Must(t)
	w.Leasehold(nil, "keys", "rotate", "--open", filepath.Join(first, "open_keyset"), "--dir", second).Must(t)
	public := func(dir string) []string {
		return []string{
			"LEASEHOLD_DATA_SEAL_KEYSET_FILE=" + filepath.Join(dir, "seal_keyset"),
			"LEASEHOLD_DATA_DIGEST_KEYSET_FILE=" + filepath.Join(first, "digest_keyset"),
		}
	}
	options := func(environ ...string) (list []lab.Option) {
		for _, e := range environ {
			list = append(list, lab.Env(e))
		}
		return append(list, lab.LongLeases())
	}
	private := append(public(second), "LEASEHOLD_DATA_OPEN_KEYSET_FILE="+filepath.Join(second, "open_keyset"))
	processes := []*lab.Process{
		w.Start("worker", options(public(first)...)...),
		w.Start("dispatcher", options(private...)...),
		w.Start("reconciler", options(private...)...),
	}

	config := w.ConfigFile()
	operator := func(dir string, args ...string) string {
		t.Helper()
		a := w.Leasehold(append(append(w.AsOperator(), public(dir)...), "LEASEHOLD_CONFIG="+config), args...)
		a.Must(t)
		return a.Out + a.Errors
	}
	var shown []string
	var runs []protocol.RunID
	for i, dir := range []string{first, second} {
		file := filepath.Join(t.TempDir(), "task.yaml")
		content := fmt.Sprintf(`
task_id: planted-%d
workflow: plan
input:
  card: {number: %q, expires: "12/29"}
  steps:
    - {id: charge, tool: pay, request: {card: {$ref: "input#/card"}, code: %s, holder: %q, amount: 4900}}
    - {id: spend, tool: use, request: {token: {$ref: "steps.charge#/token"}}}
`, i, plantedCard, plantedCode, plantedName)
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		shown = append(shown, operator(dir, "task", "create", "-f", file))
		// A new ciphertext of the same input is the same task.
		if again := operator(dir, "task", "create", "-f", file, "-o", "json"); !strings.Contains(again, `"existed": true`) {
			t.Errorf("the same task again: %s", again)
		}
		runs = append(runs, w.ActiveRun(protocol.TaskID(fmt.Sprintf("planted-%d", i))))
	}
	for i, run := range runs {
		w.UntilRun(run, protocol.RunSucceeded)
		for _, format := range []string{"json", "table"} {
			shown = append(shown,
				operator(first, "run", "show", run.String(), "-o", format),
				operator(first, "task", "show", fmt.Sprintf("planted-%d", i), "-o", format),
				operator(first, "operation", "show", string(lab.OpID(run, "charge")), "-o", format),
				operator(first, "operation", "show", string(lab.OpID(run, "spend")), "-o", format))
		}
		if got := w.Op(lab.OpID(run, "charge")).ResolvedBy; got != "query" {
			t.Errorf("charge was resolved by %q, not by a query", got)
		}
	}
	shown = append(shown, operator(first, "operation", "list", "-o", "json"), operator(first, "run", "list", "-o", "json"),
		operator(first, "config", "print"))

	// The tool received every field in plain text.
	for _, a := range service.All() {
		want := map[string]string{
			"charge": fmt.Sprintf(`{"amount":4900,"card":{"expires":"12/29","number":%q},"code":%s,"holder":%q}`, plantedCard, plantedCode, plantedName),
			"spend":  fmt.Sprintf(`{"token":%q}`, plantedToken),
		}[a.Step]
		if string(a.Body) != want {
			t.Errorf("the tool got %s for %s, want %s", a.Body, a.Step, want)
		}
	}

	all := []string{plantedCard, plantedCode, plantedToken, plantedIBAN, plantedName}
	checkNoSecrets(t, "output", strings.Join(shown, "\n"), all...)
	for _, p := range processes {
		checkNoSecrets(t, "log of "+p.Name, strings.Join(p.Log(), "\n"), all...)
		_, metrics := p.Get("/metrics")
		checkNoSecrets(t, "metrics of "+p.Name, metrics, all...)
	}
	dump := dumpOf(t, w)
	checkNoSecrets(t, "dump", dump, plantedCard, plantedToken, plantedIBAN)
	for line := range strings.Lines(dump) {
		// A number this short also occurs in timestamps and keys.
		if strings.Contains(line, `"code"`) && strings.Contains(line, plantedCode) {
			t.Errorf("dump has the code: %s", line)
		}
	}
	if !strings.Contains(dump, plantedName) || !strings.Contains(dump, "12/29") || !strings.Contains(dump, "$sealed") {
		t.Error("the dump lacks what is stored: it is no dump of this ledger")
	}
}

// checkNoSecrets searches text for the secrets, both literally and in base64 at each alignment.
func checkNoSecrets(t *testing.T, where, text string, secrets ...string) {
	t.Helper()
	for _, s := range secrets {
		forms := []string{s}
		if len(s) >= 12 {
			for skip := range 3 {
				forms = append(forms, base64.RawStdEncoding.EncodeToString([]byte(s)[skip:])[:12])
			}
		}
		for _, form := range forms {
			for line := range strings.Lines(text) {
				// A short number may be a part of a time or a key.
				if strings.Contains(line, form) && (len(s) > 5 || strings.Contains(line, `:`+form)) {
					t.Errorf("%s has %s (as %s): %.600s", where, s, form, line)
				}
			}
		}
	}
}

// dumpOf returns the output of pg_dump.
func dumpOf(t *testing.T, w *lab.World) string {
	t.Helper()
	bin, err := localpg.Find(t.Context(), localpg.FindOptions{})
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(bin.Dir, "pg_dump")
	if _, err := os.Stat(program); err != nil {
		if program, err = exec.LookPath("pg_dump"); err != nil {
			t.Fatal("no pg_dump beside the server and none in PATH: .ci/setup.sh installs it")
		}
	}
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, "--no-owner", "--dbname", w.DB.DSN("superuser"))
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("dump: %v: %s", err, errs.String())
	}
	return out.String()
}
