//go:build suite

package observability_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// webhook answers as a Slack incoming webhook does, and refuses the messages about the task "refused".
type webhook struct {
	mu    sync.Mutex
	texts []string
}

func (h *webhook) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var message struct{ Text string }
	if err := json.NewDecoder(r.Body).Decode(&message); err != nil || r.URL.Path != "/services/T1/B2/s3cr3t" {
		http.Error(w, "no_service", http.StatusNotFound)
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.texts = append(h.texts, message.Text)
	if strings.Contains(message.Text, "`refused`") {
		http.Error(w, "invalid_payload", http.StatusBadRequest)
		return
	}
	_, _ = io.WriteString(w, "ok")
}

func TestWebhookIsToldOnceByTwoReconcilers(t *testing.T) {
	t.Parallel()
	w, hook := labtest.New(t, &programs), &webhook{}
	server := httptest.NewServer(hook)
	t.Cleanup(server.Close)
	file := lab.WithFile(w.File(lab.BaseSettings + fmt.Sprintf(`
console: {public_url: "https://leasehold.example/"}
notify: [{tool: chat}]
tools:
  - {name: chat, kind: http, config: {url: %[1]s/services, secret_path_file: %[2]s, timeout: 2s, capabilities: {class: none, read_only: true}}}
  - {name: pay, kind: http, config: {url: %[1]s/pay, timeout: 2s, capabilities: {class: none}}}
`, server.URL, w.File("T1/B2/s3cr3t\n"))))
	for _, role := range []string{"reconciler", "reconciler", "worker", "dispatcher"} {
		w.Start(role, file).Ready()
	}
	w.Until("the route exists", func() bool { return w.Number(`SELECT count(*) FROM leasehold.notification_routes`) == 1 })
	for task, step := range map[protocol.TaskID]string{
		"approve": `"tool": "pay", "request": {}, "approval": true`,
		"refused": `"tool": "pay", "request": {}, "approval": true`,
		"ask":     `"signal": "go", "question": "Which card?"`,
		"fail":    `"tool": "pay", "request": {}`,
	} {
		w.Submit(store.NewTask{TaskID: task, Input: []byte(`{"steps": [{"id": "s", ` + step + `}]}`)})
	}
	const outcomes = `SELECT coalesce(string_agg(status, ' ' ORDER BY status), '') FROM leasehold.agent_runs WHERE tenant_id = 'leasehold.notify'`
	w.Until("four notifications have ended", func() bool { return w.Text(outcomes) == "failed succeeded succeeded succeeded" })
	// This event is found by a poll that has also seen the failed notification.
	w.Submit(store.NewTask{TaskID: "last", Input: []byte(`{"steps": [{"id": "s", "signal": "go", "question": "Done?"}]}`)})
	w.Until("a fifth has ended", func() bool { return w.Text(outcomes) == "failed succeeded succeeded succeeded succeeded" })

	hook.mu.Lock()
	defer hook.mu.Unlock()
	all := strings.Join(hook.texts, "\n")
	for _, want := range []string{
		"Task `approve` needs approval to call `pay` https://leasehold.example/operations/default/",
		"Task `ask` has a question: `Which card?` https://leasehold.example/runs/", "Task `fail` failed: `step \"s\"",
	} {
		if strings.Count(all, want) != 1 || len(hook.texts) != 5 {
			t.Errorf("the webhook got:\n%s\nwant one %s", all, want)
		}
	}
	if n := w.Number(`SELECT count(*) FROM leasehold.operation_journal j WHERE j::text LIKE '%s3cr3t%'`); n > 0 {
		t.Errorf("%d pieces of evidence have the webhook's secret", n)
	}
}

func TestStuckRunIsMeasuredAndAnnouncedAfterARefusal(t *testing.T) {
	t.Parallel()
	var (
		requests atomic.Int64
		told     atomic.Bool
	)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			http.Error(w, "channel_is_archived", http.StatusGone)
			return
		}
		var n struct{ Event, Cause string }
		told.Store(json.NewDecoder(r.Body).Decode(&n) == nil && n.Event == "stuck" && n.Cause == "no_worker")
	}))
	t.Cleanup(server.Close)
	w := labtest.New(t, &programs)
	file := lab.WithFile(w.File(lab.BaseSettings + fmt.Sprintf(`
notify: [{tool: chat}]
tools: [{name: chat, kind: http, config: {url: %s, timeout: 2s}}]
`, server.URL)))
	w.Submit(store.NewTask{Workflow: "refnud"})
	w.Exec(`UPDATE leasehold.run_queue SET available_at = now() - interval '10 minutes'`)
	w.Start("worker", file)
	w.Start("dispatcher", file)
	reconciler := w.Start("reconciler", file).Ready()
	w.Until("the notification is refused", func() bool { return w.Number(`SELECT count(failure) FROM leasehold.agent_runs`) == 1 })
	w.Exec(`UPDATE leasehold.notification_routes SET failed_through = failed_through - interval '1 minute'`)
	w.Until("both are measured", func() bool {
		return reconciler.Metric(`leasehold_runs_stuck_overdue{cause="no_worker"}`) == 1 && reconciler.Metric("leasehold_events_undelivered") == 1
	})
	w.Exec(`UPDATE leasehold.notified_events SET retry_at = retry_at - interval '1 minute'`)
	w.Until("the event is announced again", told.Load)
}
