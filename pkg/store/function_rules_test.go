package store_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// dynamic lists the functions that may execute dynamic SQL, and why no caller's text can reach it.
var dynamic = map[string]string{}

// unpinned lists the functions without a search_path setting, and why. None is SECURITY DEFINER,
// and each qualifies its tables.
var unpinned = map[string]string{
	"signal_digest": "inlined", "stored_runs": "inlined", "stored_operations": "inlined", "waiting_repeats": "inlined",
	"throttled_lane": "inlined", "is_throttled": "inlined", "usual_lane": "inlined", "throttled_calls": "inlined",
	"lane_of":              "inlined into the insert of operations; reads no table",
	"run_may_become":       "inlined into the trigger's expression; reads no table",
	"operation_may_become": "inlined into the trigger's expression; reads no table",
	"may_duplicate":        "inlined into the trigger's expression; reads no table",
	"fence":                "inlined; reads no table",
	"send_fence":           "inlined; reads no table",
	"run_may_send":         "inlined; reads no table",
	"lineage_of":           "inlined; reads no table",
	"lease_is_held":        "inlined; reads no table",
	"lease_is_free":        "inlined; reads no table",
	"entry_action":         "inlined; reads no table",
	"event_action":         "inlined; reads no table",
	"journaled_payload":    "inlined; reads no table",
	"lock_wait_ms":         "inlined; reads no table",
	"operation_id_of":      "inlined; reads no table",
	"lock_intent":          "inlined; reads no table",
	"lacks_intent":         "inlined; reads no table",
	"is_progress":          "inlined; reads no table",
	"is_resumable":         "inlined; reads no table",
	"may_overlap":          "inlined; reads no table",
	"run_matches":          "inlined; reads no table",
	"tenant_of_lane":       "inlined; reads no table",
	"recent_errors":        "inlined; qualifies its tables",
	"recent_entries":       "inlined; qualifies its tables",
	"is_automatic":         "inlined; names no table or type",
	"run_terms":            "inlined; qualifies its tables",
	"unaccounted_effects":  "inlined; qualifies its tables",
	"pending_like":         "inlined; qualifies its tables",
	"queue_heads":          "inlined; qualifies its tables",
	"reason_to_skip":       "inlined; qualifies its tables",
	"loaded_size":          "inlined; reads no table",
	"for_tool":             "inlined; reads no table",
	"lacks_data_rule":      "inlined; reads no table",
	"lacks_key":            "inlined; reads no table",
	"lacks_rules":          "inlined; reads no table",
	"rules_of":             "inlined; qualifies its table",
	"tool_pattern":         "inlined; reads no table",
	"run_wants":            "inlined; reads no table",
	"base_journal_format":  "inlined; reads no table",
	"milliseconds":         "inlined; reads no table",
	"live_timeline":        "inlined into the gate; reads no table",
	"live_system":          "inlined; reads no table",
	"flushed_lsn":          "inlined; reads no table",
	"new_run_id":           "inlined; reads no table",
	"batch_size":           "inlined; reads no table",
	"queue_buffers":        "inlined; reads no table",
	"needs_floor":          "inlined; reads no table",
	"writers_since":        "inlined; reads no table",
	"tenant_usage_row":     "inlined; qualifies its table",
	"in_batch":             "inlined; reads no table",
	"resource_of":          "inlined; reads no table",

	"enter_gate": "called once in every transition, by functions that have one",

	"agent_runs_transition": "fires on every write of a run",
	"agent_runs_birth":      "fires on every write of a run", "agent_tasks_active": "a guard like the others",
	"worker_leases_term": "fires on every renewal", "refuse_second_lease": "fires on every new run",
	"run_journal_entry": "fires on every write of a run", "lease_journal_term": "fires on every acquisition",
	"refuse_orphans": "fires whenever a run is queued or waits", "agent_runs_end": "fires on every write of a run",
	"agent_runs_last":            "a guard like the others",
	"tool_operations_transition": "fires on every write of an operation",
	"tool_operations_birth":      "fires on every intent", "hold_new_operations": "fires on every intent",
	"operation_journal_arc": "fires on every transition", "database_gate_forward": "a guard like the others",
	"contract_beat_forward": "fires twice a second", "failover_tasks_forward": "a guard like the others",
}

// everyFunctionSQL lists the schema's functions, and those that its owner has in other schemas.
const everyFunctionSQL = `
  SELECT n.nspname AS schema, p.proname AS name, p.oid::regprocedure::text AS signature, pg_get_userbyid(p.proowner)::text AS owner,
    l.lanname::text AS language, p.prosecdef AS definer, p.provolatile::text AS volatility, p.prosrc AS source,
    coalesce((SELECT c FROM unnest(p.proconfig) AS c WHERE c LIKE 'search_path=%'), '') AS path,
    has_function_privilege('public', p.oid, 'EXECUTE') AS open,
    ARRAY(SELECT pg_get_userbyid(a.grantee)::text || CASE WHEN a.is_grantable THEN ' with grant option' ELSE '' END
          FROM aclexplode(p.proacl) a WHERE a.grantee <> p.proowner AND a.grantee <> 0) AS grantees
  FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace JOIN pg_language l ON l.oid = p.prolang
  WHERE n.nspname = 'leasehold' OR pg_get_userbyid(p.proowner) = 'leasehold_owner' ORDER BY 3`

type function struct {
	Schema, Name, Signature, Owner, Language string
	Definer                                  bool
	Volatility, Source, Path                 string
	Open                                     bool
	Grantees                                 []string
}

var (
	quotedOrComment = regexp.MustCompile(`--[^\n]*|/\*(?s:.*?)\*/|'(?:[^']|'')*'`)
	execute         = regexp.MustCompile(`(?i)\bexecute\b`)
	becomes         = regexp.MustCompile(`(?i)\bset\s+(?:local\s+|session\s+)?(?:role|session_replication_role|search_path)\b|set_config\s*\(\s*'?(?:role|search_path|session)`)
	extract         = regexp.MustCompile(`(?i)\bextract\s*\(\s*\w+\s+from\b`)
	table           = regexp.MustCompile(`(?i)\b(?:from|join|into|update|perform)\s+([a-z_]+\.?)`)
)

// faults are the rules that a function breaks.
func (f function) faults() (list []string) {
	say := func(wrong bool, what string) {
		if wrong {
			list = append(list, what)
		}
	}
	code := quotedOrComment.ReplaceAllString(f.Source, "''")
	say(f.Schema != "leasehold", "is outside the schema")
	say(f.Owner != "leasehold_owner", "is not the owner's")
	say(f.Language != "sql" && f.Language != "plpgsql", "is in a language whose rules nobody has looked at")
	say(f.Open, "is open to PUBLIC")
	for _, g := range f.Grantees {
		say(!slices.Contains(roles, strings.TrimPrefix(g, "leasehold_")) || !strings.HasPrefix(g, "leasehold_"), "may be called by "+g)
	}
	_, mayFloat := unpinned[f.Name]
	pinned := f.Path == "search_path=pg_catalog, leasehold, pg_temp"
	say(!pinned && (f.Definer || !mayFloat), "has no pinned search path")
	if !pinned {
		for _, m := range table.FindAllStringSubmatch(extract.ReplaceAllString(code, ""), -1) {
			switch name := strings.ToLower(m[1]); {
			case slices.Contains([]string{"leasehold.", "pg_catalog.", "old.", "new."}, name), strings.HasPrefix(name, "v_"):
			case slices.Contains([]string{"added", "changed", "gone"}, name): // a statement's own rows, before any table of that name
			default:
				say(true, "names "+m[1]+" without its schema")
			}
		}
	}
	_, mayBuild := dynamic[f.Name]
	say(execute.MatchString(code) && !mayBuild, "runs SQL that it puts together")
	say(becomes.MatchString(quotedOrComment.ReplaceAllStringFunc(f.Source, func(s string) string {
		if strings.HasPrefix(s, "'") {
			return s
		}
		return ""
	})), "changes who or where it is")
	return list
}

func (b *bundle) functions() []function {
	b.t.Helper()
	rows, err := b.probe.Query(b.ctx, everyFunctionSQL)
	if err != nil {
		b.t.Fatal(err)
	}
	list, err := pgx.CollectRows(rows, pgx.RowToStructByPos[function])
	if err != nil {
		b.t.Fatal(err)
	}
	return list
}

func TestFunctionsCannotEscalatePrivileges(t *testing.T) {
	t.Parallel()
	b := setup(t)
	all := b.functions()
	if len(all) < 60 {
		t.Fatalf("the catalogue shows only %d functions", len(all))
	}
	seen := map[string]function{}
	for _, f := range all {
		seen[f.Name] = f
		for _, fault := range f.faults() {
			t.Errorf("%s %s", f.Signature, fault)
		}
	}
	for name := range unpinned {
		if f, ok := seen[name]; !ok || f.Path != "" {
			t.Errorf("%s is listed as unpinned and is not, or does not exist", name)
		}
	}
	for name := range dynamic {
		if f, ok := seen[name]; !ok || !execute.MatchString(f.Source) {
			t.Errorf("%s is listed as dynamic and is not, or does not exist", name)
		}
	}
}

// Each rule must catch a function that breaks it, or the test above could pass vacuously.
func TestFunctionRulesCatchPlantedViolations(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const (
		head = `CREATE FUNCTION leasehold.%[1]s() RETURNS int LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp AS $$ BEGIN `
		tail = ` RETURN 1; END $$`
	)
	for name, plant := range map[string]struct{ sql, fault string }{
		"clean":     {head + `-- EXECUTE in a comment` + "\n" + ` PERFORM 'EXECUTE format(1)';` + tail, ""},
		"granted":   {head + tail + `; GRANT EXECUTE ON FUNCTION leasehold.%[1]s TO leasehold_worker`, ""},
		"opened":    {head + tail + `; GRANT EXECUTE ON FUNCTION leasehold.%[1]s TO PUBLIC`, "is open to PUBLIC"},
		"passed_on": {head + tail + `; GRANT EXECUTE ON FUNCTION leasehold.%[1]s TO leasehold_worker WITH GRANT OPTION`, "may be called by leasehold_worker with grant option"},
		"lent":      {head + tail + `; GRANT EXECUTE ON FUNCTION leasehold.%[1]s TO test_worker`, "may be called by test_worker"},
		"foreign":   {head + tail + `; RESET ROLE; ALTER FUNCTION leasehold.%[1]s() OWNER TO leasehold_auditor`, "is not the owner's"},
		"elsewhere": {`RESET ROLE; ` + strings.ReplaceAll(head, "leasehold.%", "public.%") + tail + `; REVOKE ALL ON FUNCTION public.%[1]s FROM PUBLIC; ALTER FUNCTION public.%[1]s() OWNER TO leasehold_owner`, "is outside the schema"},
		"floating":  {strings.ReplaceAll(head, "SET search_path = pg_catalog, leasehold, pg_temp", "") + tail, "has no pinned search path"},
		"invoker":   {strings.ReplaceAll(head, "SECURITY DEFINER SET search_path = pg_catalog, leasehold, pg_temp", "") + tail, "has no pinned search path"},
		"empty":     {strings.ReplaceAll(head, "= pg_catalog, leasehold, pg_temp", "= ''") + tail, "has no pinned search path"},
		"temporary": {strings.ReplaceAll(head, ", pg_temp", "") + tail, "has no pinned search path"},
		"built":     {head + `EXECUTE format('SELECT %%%%s', 1);` + tail, "runs SQL that it puts together"},
		"built_too": {head + `eXecute /* */ 'SELECT 1';` + tail, "runs SQL that it puts together"},
		"becoming":  {head + `PERFORM set_config('role', 'postgres', true);` + tail, "changes who or where it is"},
		"replica":   {head + `SET LOCAL session_replication_role = replica;` + tail, "changes who or where it is"},
		// One of the unpinned names, which reads a table that a caller could shadow.
		"may_duplicate": {`CREATE OR REPLACE FUNCTION leasehold.%[1]s(p_capabilities jsonb) RETURNS boolean LANGUAGE sql AS 'SELECT EXISTS (SELECT FROM agent_runs)'`, "names agent_runs without its schema"},
	} {
		tx, err := b.probe.Begin(b.ctx)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tx.Exec(b.ctx, `SET LOCAL ROLE leasehold_owner; SET LOCAL search_path = leasehold; `+fmt.Sprintf(plant.sql, name)); err != nil {
			t.Fatalf("plant %s: %v", name, err)
		}
		if err := tx.Commit(b.ctx); err != nil {
			t.Fatal(err)
		}
		found := false
		for _, f := range b.functions() {
			if f.Name != name {
				continue
			}
			found = true
			if got := strings.Join(f.faults(), ", "); got != plant.fault {
				t.Errorf("%s: %q, want %q", name, got, plant.fault)
			}
		}
		if !found {
			t.Errorf("%s was not looked at", name)
		}
	}
}
