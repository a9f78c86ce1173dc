//go:build release

package failover_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// The remote database has effects that the ledger has lost. The audit lists the differences, and
// names each tool that cannot list its effects.
func TestAuditListsDifferencesBetweenRemoteAndLedger(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	remote := pgtest.New(t)
	effects := remote.Conn(t, "")
	if _, err := effects.Exec(t.Context(), sqltool.DDL, pgx.QueryExecModeSimpleProtocol); err != nil {
		t.Fatal(err)
	}
	dsn := filepath.Join(t.TempDir(), "dsn")
	if err := os.WriteFile(dsn, []byte(remote.DSN("superuser")), 0o600); err != nil {
		t.Fatal(err)
	}
	w.AddToolOfKind("debit", sqltool.Kind, map[string]any{
		"dsn": map[string]any{"value_file": dsn}, "statement": "SELECT '{}'::jsonb", "timeout": "1s",
	})
	w.AddTool("mail", lab.NewTool(t), tools.ClassNone, nil)
	// A second remote lists its effects over HTTP, one on each page.
	var listed atomic.Pointer[[]string]
	remoteHTTP := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n, err := strconv.Atoi(r.URL.Query().Get("page"))
		pages := listed.Load()
		if err != nil || n > len(*pages) {
			fmt.Fprint(w, `[]`)
			return
		}
		fmt.Fprintf(w, `[{"made_for":%q,"id":"r%d"}]`, (*pages)[n-1], n)
	}))
	t.Cleanup(remoteHTTP.Close)
	w.AddToolOfKind("pay", httptool.Kind, map[string]any{
		"url": remoteHTTP.URL, "timeout": "1s", "list": map[string]any{
			"url": remoteHTTP.URL, "operation_id": "/made_for", "remote_id": "/id",
			"next": map[string]any{"count": "pages"}, "page": map[string]any{"param": "page"},
		},
	})

	h := w.AcquireRun(w.Open("worker", nil), w.Submit(store.NewTask{Workflow: "unserved"}), 10*time.Minute)
	ids := map[string]protocol.OperationID{}
	for _, step := range []string{"done", "doubt", "done-and-held", "held"} {
		ids[step] = h.Plan("debit", lab.Keyed(), step)[0]
	}
	for _, step := range []string{"done-and-held", "held"} {
		w.Exec(`UPDATE leasehold.tool_operations SET hold = 'failover' WHERE operation_id = $1`, string(ids[step]))
	}
	dispatcher := w.Open("dispatcher", nil)
	for _, c := range w.Claim(dispatcher, "debit", 5, time.Minute) {
		if c.Claim.OperationID != ids["done"] {
			continue
		}
		if _, err := dispatcher.CompleteOperations(t.Context(), []store.OperationResult{lab.Success(c)}); err != nil {
			t.Fatal(err)
		}
	}
	ids["lost"] = lab.OpID(h.Lease.RunID, "lost")
	record := `INSERT INTO leasehold_effects (operation_id, run_id, step_id, tool, digest) VALUES ($1, $2, 's', $3, 'd')`
	for _, step := range []string{"done", "doubt", "done-and-held", "lost"} {
		if _, err := effects.Exec(t.Context(), record, string(ids[step]), h.Lease.RunID.String(), "debit"); err != nil {
			t.Fatal(err)
		}
	}
	for id, tool := range map[string]string{"by hand": "debit", string(lab.OpID(h.Lease.RunID, "another")): "another tool"} {
		if _, err := effects.Exec(t.Context(), record, id, h.Lease.RunID.String(), tool); err != nil {
			t.Fatal(err)
		}
	}

	ids["lost over http"] = lab.OpID(h.Lease.RunID, "lost-over-http")
	listed.Store(&[]string{string(ids["done"]), "by hand", string(ids["lost over http"])})

	audit := func(since string) (map[protocol.OperationID]string, lab.CommandResult) {
		a := w.Leasehold(append(w.AsOperator(), "LAB_CLIENT=audit"), "failover", "audit", "-o", "json", "--since", since, "--config", w.ConfigFile())
		var list []struct {
			Tool, Verdict string
			Operation     protocol.OperationID `json:"operation_id"`
		}
		if err := json.Unmarshal([]byte(a.Out), &list); err != nil {
			t.Fatalf("%v: %+v", err, a)
		}
		out := map[protocol.OperationID]string{}
		for _, d := range list {
			out[d.Operation] = d.Tool + " " + d.Verdict
		}
		return out, a
	}
	got, a := audit("1h")
	want := map[protocol.OperationID]string{
		"": "mail unauditable", ids["lost over http"]: "pay orphan", ids["doubt"]: "debit unrecorded", ids["done-and-held"]: "debit happened",
		ids["held"]: "debit not listed", ids["lost"]: "debit orphan",
	}
	if a.Code != 0 || len(got) != len(want) {
		t.Errorf("%d: %v", a.Code, got)
	}
	for id, verdict := range want {
		if got[id] != verdict {
			t.Errorf("%s: %q, want %q", id, got[id], verdict)
		}
	}
	// Without configured tools, an empty report would look like agreement.
	if a := w.Leasehold(w.AsOperator(), "failover", "audit"); !strings.Contains(a.Errors, "nothing to compare") ||
		!strings.Contains(a.Out, "debit\tunauditable") || !strings.Contains(a.Out, "not configured here") {
		t.Errorf("without a configuration: %+v", a)
	}
	// The remote keeps records for a year. Older effects would look as if they had not happened.
	if got, a := audit("10000h"); a.Code != 1 || len(got) != 2 || !strings.Contains(a.Errors, "may have been deleted") {
		t.Errorf("a list that may lack some: %v %+v", got, a)
	}
}

func TestAuditStoresNoResultOfAToolWithADataPolicy(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	h := w.AcquireRun(w.Open("worker", nil), w.Submit(store.NewTask{Workflow: "unserved"}), 10*time.Minute)
	config := "tools:"
	for tool, policy := range map[string]string{"public": "", "masked": "data: {request: {/card: omit-from-logs}, result: {/card: mask}}"} {
		survivor, orphan := h.Plan(tool, lab.Keyed(), tool)[0], lab.OpID(h.Lease.RunID, tool+"-lost")
		remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Get("page") != "1" {
				fmt.Fprint(w, `[]`)
				return
			}
			fmt.Fprintf(w, `[{"made_for":%q,"card":"4242"},{"made_for":%q,"card":"4242"}]`, survivor, orphan)
		}))
		t.Cleanup(remote.Close)
		config += fmt.Sprintf(`
  - name: %s
    kind: http
    %s
    config:
      url: %[3]q
      timeout: 1s
      list: {url: %[3]q, operation_id: /made_for, remote_id: /card, next: {count: pages}, page: {param: page}}`, tool, policy, remote.URL)
	}
	operator, by := w.Open("operator", nil), store.Actor{Name: "operator", Reason: "restored"}
	if err := operator.SetGate(t.Context(), "closed", by); err != nil {
		t.Fatal(err)
	}
	if _, err := operator.AcknowledgeFailover(t.Context(), store.Acknowledgement{Seen: 1, Next: 2, Lost: true, By: by}); err != nil {
		t.Fatal(err)
	}
	if a := w.Leasehold(w.AsOperator(), "failover", "audit", "--apply", "--reason", "restored", "--config", w.File(config)); a.Code != 0 {
		t.Fatalf("%+v", a)
	}
	var stored string
	err := operator.Pool().QueryRow(t.Context(), `SELECT string_agg(tool_name, ' ') FROM (
		SELECT tool_name, result, remote_id FROM leasehold.tool_operations
		UNION ALL SELECT tool_name, result, remote_id FROM leasehold.lost_effects) r WHERE '4242' IN (result ->> 'card', remote_id)`).Scan(&stored)
	if err != nil || stored != "public public public" {
		t.Errorf("the card is stored for %q: %v", stored, err)
	}
}

func TestAuditRestoresNoIntentThatALostTaskHadUndone(t *testing.T) {
	t.Parallel()
	w := labtest.New(t, &programs)
	operator := w.Open("operator", nil)
	surviving := w.AcquireRun(w.Open("worker", nil), w.Submit(store.NewTask{Workflow: "unserved"}), 10*time.Minute).Lease.RunID
	const lost = "01900000-0000-7000-8000-000000000001"
	var charges, refunds string
	err := w.Probe.QueryRow(t.Context(), `
		SELECT jsonb_agg(jsonb_build_object('op', id, 'invoice', step, 'at', now()))::text,
		       (jsonb_agg(jsonb_build_object('op', concat_ws('/', 'default', leasehold.compensation_run_id(run), leasehold.undo_step_id(id, step), 1)))
		          FILTER (WHERE step <> 'standing'))::text
		FROM (VALUES ($1::uuid, 'standing'), ($1, 'undone'), ($1, repeat('long', 32)), ($2, 'surviving')) v(run, step),
		     concat_ws('/', 'default', run, step, 1) AS id`, lost, surviving.String()).Scan(&charges, &refunds)
	if err != nil {
		t.Fatal(err)
	}
	remote := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, cmp.Or(map[string]string{"/charges?page=1": charges, "/refunds?page=1": refunds}[r.RequestURI], "[]"))
	}))
	t.Cleanup(remote.Close)
	config := w.File(strings.ReplaceAll(`
tools:
  - name: charge
    kind: http
    config:
      url: "URL"
      capabilities: {class: none, once_within: 24h, intent_key: /invoice}
      list: {url: "URL/charges", operation_id: /op, intent: /invoice, at: /at, next: {count: pages}, page: {param: page}}
  - name: refund
    kind: http
    config:
      url: "URL"
      list: {url: "URL/refunds", operation_id: /op, next: {count: pages}, page: {param: page}}`, "URL", remote.URL))
	by := store.Actor{Name: "operator", Reason: "restored"}
	if err := operator.SetGate(t.Context(), "closed", by); err != nil {
		t.Fatal(err)
	}
	if _, err := operator.AcknowledgeFailover(t.Context(), store.Acknowledgement{Seen: 1, Next: 2, Lost: true, By: by}); err != nil {
		t.Fatal(err)
	}

	a := w.Leasehold(w.AsOperator(), "failover", "audit", "--apply", "--reason", "restored", "--config", config)
	if a.Code != 0 || strings.Count(a.Out, "it was undone by") != 2 {
		t.Errorf("%+v", a)
	}
	var intents string
	err = operator.Pool().QueryRow(t.Context(), `SELECT string_agg(intent, ' ' ORDER BY intent) FROM leasehold.operation_intents`).Scan(&intents)
	if err != nil || intents != "standing surviving" {
		t.Errorf("restored the intents %q: %v", intents, err)
	}
}
