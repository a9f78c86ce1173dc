//go:build release && !race

package cli_test

import (
	"cmp"
	"context"
	"encoding/json"
	"html"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/spf13/pflag"

	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/cli"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
)

// smallHistory is above every scan limit, so a bounded query reads as much here as on a larger one.
const smallHistory = 7500

// cost is what a request has read from Leasehold's tables and their indexes.
type cost struct{ buffers, rows int64 }

// exceeds allows for deeper indexes, and for lookups that replace the scan of a small table. Both
// read more buffers, but no more rows.
func (c cost) exceeds(small cost) bool {
	return c.buffers > small.buffers*3+100 || c.rows > small.rows*5/4+50
}

// flushIdle has the idle connections of the test's pools publish their counters, and returns their processes.
func (m *meter) flushIdle(ctx context.Context) []uint32 {
	pids := []uint32{m.stats.PgConn().PID()}
	for _, pool := range []*pgxpool.Pool{m.Worker.Pool(), m.Dispatcher.Pool(), m.Operator.Pool(), m.Reconciler.Pool(), m.Probe()} {
		// The next request gets the connection that is released last. It must always be the same one, because
		// PostgreSQL plans a statement's first five executions on each connection, and planning reads buffers.
		idle := pool.AcquireAllIdle(ctx)
		slices.SortFunc(idle, func(a, b *pgxpool.Conn) int { return cmp.Compare(b.Conn().PgConn().PID(), a.Conn().PgConn().PID()) })
		for _, conn := range idle {
			pids = append(pids, conn.Conn().PgConn().PID())
			_, err := conn.Exec(ctx, `SELECT pg_stat_force_next_flush()`)
			conn.Release()
			if err != nil {
				m.t.Fatal(err)
			}
		}
	}
	return pids
}

// total returns the cost of all requests so far. A backend publishes its counters when it exits, or
// when it is told to.
func (m *meter) total() (c cost) {
	m.t.Helper()
	ctx := m.t.Context()
	m.Until("the end of the command's sessions", func() (ended bool) {
		pids := m.flushIdle(ctx) // in each round, because a health check or the watcher may be using a connection
		err := m.stats.QueryRow(ctx, `SELECT NOT EXISTS (SELECT FROM pg_stat_activity
		  WHERE datname = current_database() AND backend_type IN ('client backend', 'parallel worker') 
		    AND pid <> ALL ($1) AND application_name NOT LIKE 'test worker %')`, pids).Scan(&ended)
		return err == nil && ended
	})
	if err := m.stats.QueryRow(ctx, `SELECT
	  (SELECT sum(heap_blks_read + heap_blks_hit + coalesce(idx_blks_read + idx_blks_hit, 0)) FROM pg_statio_user_tables),
	  (SELECT sum(seq_tup_read + coalesce(idx_tup_fetch, 0)) FROM pg_stat_user_tables)`).Scan(&c.buffers, &c.rows); err != nil {
		m.t.Fatal(err)
	}
	return c
}

var (
	nextLink  = regexp.MustCompile(`(?:or --cursor |"next":"|rel="next" href=")([^"\s]+)`)
	scanEnded = regexp.MustCompile(`"partial":true|Scan limit reached|older rows were not searched|doctor --all`)
)

// measure returns the cost of each case's first page, and of the page after a full one. The small
// history has no room for a second scan, so the cases of those start at a cursor.
func (m *meter) measure() map[string]cost {
	m.Exec(`VACUUM (ANALYZE)`)
	costs, before := map[string]cost{}, m.total()
	page := func(name, request, want string) string {
		status, output := m.send(request)
		if status != http.StatusOK || !strings.Contains(output, want) {
			m.t.Errorf("%s: status %d, want %q in:\n%.1500s", name, status, want, output)
		}
		after := m.total()
		costs[name], before = cost{after.buffers - before.buffers, after.rows - before.rows}, after
		return output
	}
	for _, c := range costCases {
		name, want, _ := strings.Cut(c, " => ")
		request := m.values.Replace(name)
		output := page(name, request, m.values.Replace(want))
		next := nextLink.FindStringSubmatch(output)
		if next == nil || scanEnded.MatchString(output) || strings.Contains(request, "cursor") {
			continue
		}
		switch {
		case strings.HasPrefix(request, "POST "):
			request = strings.TrimSuffix(request, "}") + `,"cursor":"` + next[1] + `"}`
		case !strings.HasPrefix(request, "GET "):
			request += " --cursor " + next[1]
		case !strings.Contains(request, api.Prefix):
			request = "GET " + html.UnescapeString(next[1])
		case strings.Contains(request, "?"):
			request += "&cursor=" + next[1]
		default:
			request += "?cursor=" + next[1]
		}
		page(name+" (page 2)", request, "")
	}
	return costs
}

func TestCostDoesNotGrowWithHistory(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	m := newMeter(t, "")
	m.addOpenWork()
	m.AddHistory(1, smallHistory)
	small := m.measure()
	// The release has left out the open work. The second audit must not find a recovery that the first did not.
	m.Exec(`DELETE FROM leasehold.failover_tasks;
		SELECT leasehold.lift_holds(operation_id, '{failover}', now()) FROM leasehold.held_by_lost_history()`)
	m.AddHistory(smallHistory+1, 10*smallHistory)
	large := m.measure()
	for name, c := range large {
		was, measured := small[name]
		if measured && c.exceeds(was) {
			t.Errorf("%s: %+v, and %+v with ten times the history", name, was, c)
		}
	}
	for _, name := range scanning {
		if _, output := m.send(name); !strings.Contains(output, "older rows were not searched") {
			t.Errorf("%s did not stop at the scan limit:\n%.500s", name, output)
		}
	}
	before := m.total()
	if _, output := m.send("run list --workflow old --all"); !strings.Contains(output, "h-7001") {
		t.Errorf("--all stopped at the scan limit:\n%.500s", output)
	}
	after := m.total()
	if all, page := (cost{after.buffers - before.buffers, after.rows - before.rows}), small["run list --workflow none"]; !all.exceeds(page) {
		t.Errorf("a full scan was not detected: %+v, then %+v", page, all)
	}
}

// An action changes the open work, so it cannot be repeated at two sizes. It must read far fewer
// rows than the smallest table of the history has, including the calls that prepare it.
func TestActionsDoNotReadHistory(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	m := newMeter(t, "")
	m.AddHistory(1, 15_000)
	m.Exec(`CREATE INDEX ON leasehold.audit_log (reason) WHERE actor = 'otto'`) // for the query of perform
	m.Exec(`VACUUM (ANALYZE)`)
	before := m.total()
	for _, a := range actions {
		if strings.HasSuffix(a.name, "by filter") { // in costCases
			continue
		}
		status, output, _ := m.perform("cli", a)
		after := m.total()
		if rows := after.rows - before.rows; status != a.status || rows >= 3000 {
			t.Errorf("%s: status %d after reading %d rows\n%s", a.name, status, rows, output)
		}
		before = after
	}
}

// parameters returns the commands and routes, each with the filters that a case must use.
func (m *meter) parameters() map[string][]string {
	all := map[string][]string{}
	for path, cmd := range cli.Leaves(m.t) {
		all[path] = nil
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if cmd.Name() == "list" && !slices.Contains([]string{"all", "cursor", "limit", "discover", "json", "yaml"}, f.Name) {
				all[path] = append(all[path], "--"+f.Name)
			}
		})
	}
	for _, pattern := range m.console.Routes() {
		all[pattern] = nil
	}
	var spec struct {
		Paths map[string]map[string]struct{ Parameters []struct{ Name, In string } }
	}
	doc, err := m.api.OpenAPI()
	if err != nil || json.Unmarshal(doc, &spec) != nil {
		m.t.Fatalf("read the OpenAPI document: %v", err)
	}
	for path, methods := range spec.Paths {
		for method, operation := range methods {
			route := strings.ToUpper(method) + " " + path
			all[route] = nil
			for _, p := range operation.Parameters {
				if p.In == "query" && p.Name != "cursor" && p.Name != "limit" {
					all[route] = append(all[route], p.Name+"=")
				}
			}
		}
	}
	return all
}

func TestEveryCommandAndRouteHasACostCase(t *testing.T) {
	t.Parallel()
	all, exempt := newMeter(t, "").parameters(), map[string]bool{}
	for _, names := range unmeasured {
		for name := range strings.SplitSeq(names, ",") {
			name = strings.TrimSpace(name)
			if _, exists := all[name]; !exists {
				t.Errorf("unmeasured lists %q, which does not exist", name)
			}
			exempt[name] = true
		}
	}
	wildcards := strings.NewReplacer("{id...}", `[^ ?]+`, "{$}", "")
	for name, filters := range all {
		pattern := regexp.MustCompile(`^` + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(wildcards.Replace(name), `[^/ ?]+`) + `($|[ ?])`)
		cases := strings.Join(slices.DeleteFunc(slices.Clone(costCases), func(c string) bool { return !pattern.MatchString(c) }), "\n")
		if cases == "" && !exempt[name] {
			t.Errorf("%s needs an entry in costCases, or a reason in unmeasured (cost_cases_test.go)", name)
		}
		for _, filter := range filters {
			if !strings.Contains(cases, filter) && !exempt[name] {
				t.Errorf("no entry of costCases uses %s of %s", filter, name)
			}
		}
	}
}
