//go:build release

package tools_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestScheduledPlanFollowsTheDataPolicy(t *testing.T) {
	t.Parallel()
	w, service, keys := labtest.New(t, &programs), lab.NewTool(t), t.TempDir()
	w.AddTool("pay", service, tools.ClassNone, nil)
	w.Policy("pay", map[string]any{"request": map[string]any{"/card": "encrypt", "/holder": "omit-from-logs"}})
	w.Leasehold(nil, "keys", "new", "--dir", keys).Must(t)
	key := func(name string) string {
		return "LEASEHOLD_DATA_" + strings.ToUpper(name) + "_KEYSET_FILE=" + filepath.Join(keys, name+"_keyset")
	}
	public := []lab.Option{lab.LongLeases(), lab.Env(key("seal")), lab.Env(key("digest"))}
	w.Start("worker", public...)
	for _, role := range []string{"dispatcher", "reconciler"} {
		w.Start(role, append(public, lab.Env(key("open")))...)
	}
	file := w.File(`{"workflow":"plan","input":{"steps":[{"id":"a","tool":"pay","request":{"card":"` + plantedCard + `","holder":"` + plantedName + `"}}]}}`)
	environ := append(w.AsOperator(), key("seal"), key("digest"), "LEASEHOLD_CONFIG="+w.ConfigFile())
	for range 2 { // a new ciphertext is the same definition
		shown := w.Leasehold(environ, "schedule", "create", "rent", "--cron", "@every 1s", "-f", file, "-o", "json").Must(t)
		if !strings.Contains(shown, "$masked") || strings.Contains(shown, plantedName) {
			t.Errorf("the input is not masked: %s", shown)
		}
	}
	const template = `SELECT input::text FROM leasehold.schedules`
	created := w.Text(template)
	w.Leasehold(environ, "schedule", "update", "rent", "-f", file).Must(t)
	if updated := w.Text(template); strings.Contains(created+updated, plantedCard) || updated == created {
		t.Errorf("the template is not encrypted at each change:\n%s\n%s", created, updated)
	}
	sent := len(service.Operations())
	w.Until("two ticks reach the tool", func() bool { return len(service.Operations()) >= sent+2 })
	for _, a := range service.All() {
		if !strings.Contains(string(a.Body), plantedCard) {
			t.Errorf("the tool received %s", a.Body)
		}
	}
}
