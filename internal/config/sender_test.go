package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/exectool"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
	"github.com/leasehold/leasehold/pkg/tools/sqltool"
)

// Every setting of a tool is in one of these classes, or in contractSettings. A setting includes those below it.
const (
	// reportedRules go into rules.Tool.
	reportedRules = `formerly input_schema expose repeat data capabilities.approval capabilities.separate_approver capabilities.second_person
		capabilities.once_within capabilities.intent_key capabilities.resource_key capabilities.sets_state`
	// rules/sender.sql compares contractCapabilities with an operation's.
	contractCapabilities = `kind trust_annotations capabilities.class capabilities.read_only capabilities.retention capabilities.max_request
		capabilities.settle capabilities.absence_is_proof capabilities.key_checked_first capabilities.attempts capabilities.repeatable`
)

// harmless has the settings that two processes may differ in, by reason.
var harmless = map[string]string{
	"they select an entry, which has its own report": "name config overrides exclude",
	"they are displayed":                             "description card evidence_headers",
	"they limit load or time": `slots rate fleet timeout connect_timeout keep_alive max_answer http2 connections grace server.max_answer
		synchronous_commit pause_by_tenant`,
	"they are credentials, which must rotate under open operations": `callback auth tls proxy secret_path_env secret_path_file env dir
		server.auth server.tls server.proxy server.env server.dir server.args server.headers`,
	"they shape a request that has the same key at the same service": `method headers params body form content_type run_id incarnation epoch
		run_id_argument statement query.method query.headers query.params query.body query.content_type query.arguments
		cancel.method cancel.headers cancel.params cancel.body cancel.content_type`,
	"they read a response, and a correction must apply to open operations": `answers remote_id result remote_id_is_path replay_header poll
		errors error_means require_row rejects query.found query.more query.missing_is_absent query.answers query.remote_id query.result
		cancel.answers cancel.remote_id cancel.result`,
	"each process has its own sessions":            "server.process_per_tenant server.max_sessions",
	"only an operator's audit uses it":             "list",
	"the operation keeps what it was planned with": "capabilities.on_cancel capabilities.rejects_mismatch",
}

func TestEveryToolSettingIsClassed(t *testing.T) {
	t.Parallel()
	classed := strings.Fields(reportedRules + " " + contractCapabilities)
	for _, names := range harmless {
		classed = append(classed, strings.Fields(names)...)
	}
	var check func(kind, path string, typ reflect.Type)
	check = func(kind, path string, typ reflect.Type) {
		switch {
		case slices.Contains(classed, path) || slices.Contains(contractSettings(kind), path):
		case typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice:
			check(kind, path, typ.Elem())
		case typ.Kind() == reflect.Struct:
			for f := range typ.Fields() {
				if f.IsExported() {
					check(kind, join(path, cmp.Or(f.Tag.Get(tagName), strings.ToLower(f.Name))), f.Type)
				}
			}
		default:
			t.Errorf("%s: class %s as a reported rule, part of the sender's contract, or harmless", kind, path)
		}
	}
	check("every kind", "", reflect.TypeFor[Tool]())
	check("every kind", "capabilities", reflect.TypeFor[tools.CapabilityConfig]())
	for _, f := range []tools.Factory{httptool.Factory(), mcptool.Factory(), exectool.Factory(), sqltool.Factory()} {
		check(f.Kind, "", reflect.TypeOf(f.Config()))
	}
}

func TestContractFollowsTheKeyAndTheHosts(t *testing.T) {
	t.Parallel()
	const base = `{url: "https://a.test/v1", timeout: 1s, key: {header: X-Key}, query: {url: "https://q.test/${operation_id}"}, capabilities: {class: idempotency_key}}`
	sender := func(settings string) rules.Sender {
		factories := []tools.Factory{httptool.Factory()}
		c, err := Load(Options{File: write(t, fmt.Sprintf("tools: [{name: pay, kind: http, config: %s}]", settings))})
		if err != nil {
			t.Fatal(err)
		}
		capabilities, err := Promises(c, factories, tools.Deps{})
		if err != nil {
			t.Fatal(err)
		}
		report, err := c.Report(t.Context(), RoleDispatcher, capabilities, factories)
		if err != nil {
			t.Fatal(err)
		}
		return report.Senders["pay"]
	}
	// Operations store it. Another value would send all unknown ones to manual review after an upgrade.
	const stored = "9685aaab0ceb016e"
	paths := rules.Paths{Call: "419fdf6e759989ab", Query: "47f82654bf2fc085"}
	for _, c := range []struct {
		from, to                  string
		same, sameCall, sameQuery bool
	}{
		{"", "", true, true, true},
		{"/v1", "/v2?a=b", true, false, true},
		{"/v1", "/v1?a=b", true, true, true},
		{"q.test/", "q.test/typo/", true, true, false},
		{"1s", "2s", true, true, true},
		{"a.test", "a.test:8443", false, false, true},
		{"q.test", "r.test", false, true, false},
		{"X-Key", "X-Other", false, false, true},
		{"idempotency_key", "operation_query", false, false, false},
	} {
		got := sender(strings.Replace(base, c.from, c.to, 1))
		if got.Contract == stored != c.same || got.Paths.Call == paths.Call != c.sameCall || got.Paths.Query == paths.Query != c.sameQuery {
			t.Errorf("with %q for %q, the digests are %s and %v", c.to, c.from, got.Contract, got.Paths)
		}
	}
}

func TestOnlyEdition2IsAccepted(t *testing.T) {
	t.Parallel()
	for _, edition := range []string{"1", "2", "3"} {
		for place, o := range map[string]Options{
			"leasehold.yaml:1":  {File: write(t, "edition: "+edition)},
			"LEASEHOLD_EDITION": {Environ: []string{"LEASEHOLD_EDITION=" + edition}},
			"flag":              {Set: []string{"edition=" + edition}},
		} {
			_, err := Load(o)
			if (err == nil) != (edition == "2") || err != nil && !(strings.Contains(err.Error(), place) && strings.Contains(err.Error(), "CHANGELOG.md")) {
				t.Errorf("edition %s from %s: %v", edition, place, err)
			}
		}
	}
}
