//go:build ci && !race

package cli_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/console"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// meter sends requests to the CLI, the API and the console. It has no background queries.
type meter struct {
	*served
	api     *api.API
	console *console.Console
	stats   *pgx.Conn
	values  *strings.Replacer
}

// newMeter connects the operator in the given query mode, or in the default one.
func newMeter(t *testing.T, mode string) *meter {
	t.Helper()
	m := &meter{served: &served{Scene: ledgertest.New(t), t: t, dir: t.TempDir()}}
	if mode != "" {
		m.DB.ExecMode = mode
		m.Operator, m.Reconciler = m.Open("operator", nil), m.Open("reconciler", nil)
	}
	m.config = m.file("leasehold.yaml", "database: {dsn: '"+m.DB.DSN("operator")+"'}\n")
	service := control.New(m.Operator, control.Options{})
	admin := func(*http.Request) (access.Person, bool) {
		return access.Person{Name: "otto", Role: access.Admin}, true
	}
	var err error
	if m.api, err = api.New(api.Options{Control: service, Who: admin}); err != nil {
		t.Fatal(err)
	}
	if m.console, err = console.New(console.Options{Control: service, Who: admin}); err != nil {
		t.Fatal(err)
	}
	// Autovacuum would count as a reader.
	m.Exec(`DO $$ DECLARE t text; BEGIN FOR t IN SELECT tablename FROM pg_tables WHERE schemaname = 'leasehold' LOOP
	  EXECUTE format('ALTER TABLE leasehold.%I SET (autovacuum_enabled = off)', t); END LOOP; END $$`)
	m.stats = m.DB.Conn(t, "superuser")
	return m
}

// addOpenWork creates what the lists of open work show, and defines the cases' variables.
func (m *meter) addOpenWork() {
	unknown := m.Doubt("mail", unsafeTool, `{}`)
	m.Plan("pay", approvalTool, `{}`)
	m.Plan("ship", unsafeTool, `{}`)
	if status, output := m.send("schedule create nightly --cron @daily -f " + m.file("task.yaml", "workflow: w\n")); status != http.StatusOK {
		m.t.Fatal(output)
	}
	m.values = strings.NewReplacer(
		"$UNKNOWN", string(unknown), "$ESCAPED", url.PathEscape(string(unknown)), "$LIVE", m.Column(unknown, "run_id"),
		"$RUN", ledgertest.HistoryRun(501).String(), "$ARCHIVED", ledgertest.HistoryRun(500).String(),
		"$EARLIER", ledgertest.HistoryTime(500).Format(time.RFC3339),
		"$CURSOR", store.FormatCursor(store.Cursor{At: ledgertest.HistoryTime(501), ID: ledgertest.HistoryRun(501).String()}))
}

// send executes one request of costCases.
func (m *meter) send(request string) (status int, output string) {
	m.t.Helper()
	if query, ok := backgroundQueries[request]; ok {
		if err := query(m.t.Context(), m.Scene); err != nil {
			return http.StatusInternalServerError, err.Error()
		}
		return http.StatusOK, ""
	}
	method, target, _ := strings.Cut(request, " ")
	if !strings.HasPrefix(target, "/") {
		if method == "__complete" {
			_, out, _ := m.run(append(strings.Fields(request), "--config", m.config, "")...)
			return http.StatusOK, out
		}
		return m.through("cli", request)
	}
	target, body, _ := strings.Cut(target, " ")
	var handler http.Handler = m.console
	if strings.HasPrefix(target, api.Prefix) {
		handler = m.api
	}
	r, w := httptest.NewRequestWithContext(m.t.Context(), method, target, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/json")
	handler.ServeHTTP(w, r)
	if w.Code == http.StatusSeeOther {
		return http.StatusOK, w.Header().Get("Location")
	}
	return w.Code, w.Body.String()
}

// backgroundQueries are the queries of metrics and of polls that no request triggers.
var backgroundQueries = map[string]func(context.Context, *ledgertest.Scene) error{
	"reconciler metrics": func(ctx context.Context, s *ledgertest.Scene) error {
		_, err := s.Reconciler.LedgerStats(ctx)
		return err
	},
	"reconciler poll": func(ctx context.Context, s *ledgertest.Scene) error {
		_, err := s.Reconciler.LookForWork(ctx, []string{"mail"})
		return err
	},
	"MCP call": func(ctx context.Context, s *ledgertest.Scene) error {
		_, err := dbquery.FindCall(ctx, s.Operator.Pool(), dbquery.CallQuery{Tenant: "default", Tool: "mail", Capabilities: []byte(`{"once_within_ms":1000}`), Request: []byte(`{}`), Digest: "d"})
		return err
	},
	"contract metrics": func(ctx context.Context, s *ledgertest.Scene) error {
		_, err := s.Reconciler.Contract(ctx)
		return err
	},
	"console sample": func(ctx context.Context, s *ledgertest.Scene) error {
		_, err := dbquery.CountQuestions(ctx, s.Operator.Pool(), nil)
		return err
	},
	"audit lookup": func(ctx context.Context, s *ledgertest.Scene) error {
		_, err := s.Operator.LedgerEntries(ctx, []protocol.OperationID{"default/none/s/1"})
		return err
	},
}
