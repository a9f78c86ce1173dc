//go:build ci

package httptool_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/exectest"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// convention pairs a typical configuration of a preset with a fake service that follows it.
type convention struct {
	name, preset string
	config       string // %[1]s is the remote's address
	dialect      toolstest.Dialect
	body, other  string
}

func remembers(d toolstest.Dialect, retention time.Duration) toolstest.Dialect {
	d.Retention = retention
	return d
}

func conventions() []convention {
	const thing, otherThing = `{"amount":1}`, `{"amount":2}`
	mark := regexp.MustCompile(`<!-- leasehold operation (\S+) -->`)
	return []convention{
		{
			"stripe", "stripe",
			"url: %[1]s/v1/charges\nbody: 'amount=${request/amount}'\ncapabilities: {max_request: 30s}",
			toolstest.Stripe(), thing, otherThing,
		},
		{
			"ietf", "ietf", "url: %[1]s/things\ncapabilities: {max_request: 30s, retention: 1h}",
			remembers(toolstest.IETF(), time.Hour), thing, otherThing,
		},
		{
			"ietf, retention unknown", "ietf", "url: %[1]s/things\ncapabilities: {max_request: 30s}",
			remembers(toolstest.IETF(), time.Second), thing, otherThing,
		},
		{
			"aws, token in the query", "aws", "url: %[1]s/?Action=RunInstances\ncapabilities: {max_request: 30s, retention: 1h}",
			remembers(toolstest.AWS(), time.Hour), thing, otherThing,
		},
		{
			"aws, token in the body", "aws", "url: %[1]s/instances\nkey: {field: ClientToken}\ncapabilities: {max_request: 30s, retention: 1h}",
			remembers(toolstest.AWS(), time.Hour), thing, otherThing,
		},
		{
			"aip-155", "aip-155", "url: %[1]s/v1/things\ncapabilities: {max_request: 30s, retention: 1h}",
			remembers(toolstest.AIP155(), time.Hour), thing, otherThing,
		},
		{
			"kubernetes", "kubernetes", "url: %[1]s/api/v1/namespaces/default/configmaps\ncapabilities: {max_request: 30s}",
			toolstest.Kubernetes("op"),
			`{"apiVersion":"v1","data":{"n":"1"},"kind":"ConfigMap","metadata":{"labels":{"app":"x"}}}`,
			`{"apiVersion":"v1","data":{"n":"2"},"kind":"ConfigMap"}`,
		},
		{
			"s3", "s3", "url: %[1]s/bucket/reports/${key}\ncapabilities: {max_request: 30s}",
			toolstest.S3(), thing, otherThing,
		},
		{
			"issue-tracker", "issue-tracker", "url: %[1]s/repos/a/b/issues\ncapabilities: {max_request: 30s, settle: 5s}",
			toolstest.IssueTracker(mark), `{"body":"It \"broke\".","title":"Broken"}`, `{"body":"","title":"Other"}`,
		},
		{"python", "python", "url: %[1]s/tools/pay\nquery: {}\ncapabilities: {settle: 5s}", pythonDialect(), thing, otherThing},
		{
			"none", "none", "url: %[1]s/hooks",
			toolstest.Dialect{Recognises: toolstest.NotAtAll},
			thing, otherThing,
		},
	}
}

// accepting returns the tools that use polling, with and without a query.
func accepting() []convention {
	const poll = "url: %[1]s/things\npoll: {answers: [{pointer: /status, in: [Succeeded], means: succeeded}," +
		" {pointer: /status, in: [Running], means: in_progress}], remote_id: /resource/id}\n"
	const thing, otherThing = `{"amount":1}`, `{"amount":2}`
	byKey := remembers(toolstest.Accepting(toolstest.ByKey, "Location"), time.Hour)
	return []convention{
		{
			"polled", "none", poll + "capabilities: {max_request: 30s}",
			toolstest.Accepting(toolstest.NotAtAll, "Operation-Location"), thing, otherThing,
		},
		{
			"polled, with a key", "ietf", poll + "key: {format: raw}\ncapabilities: {max_request: 30s, retention: 1h}",
			byKey, thing, otherThing,
		},
		{
			"polled, with a query", "ietf", poll + "key: {format: raw}\nquery: {url: '%[1]s/operations/${operation_id}'," +
				" answers: [{pointer: /status, in: [Running], means: in_progress}]}\ncapabilities: {max_request: 30s, retention: 1h, settle: 2s}",
			byKey, thing, otherThing,
		},
	}
}

func TestAcceptedRequestIsPolledToCompletion(t *testing.T) {
	t.Parallel()
	for _, c := range accepting() {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m := toolstest.Run(t, c.suite())
			toolstest.Golden(t, m, c.file("poll"), "accepted work, "+c.name, updating())
			for _, row := range m {
				if (row.Scenario == "no_fault" || row.Scenario == "in_progress") && (row.Final != toolstest.Succeeded || row.Arrivals != 1 || row.Queries == 0) {
					t.Errorf("%s ended as %s after %d calls and %d questions", row.Scenario, row.Final, row.Arrivals, row.Queries)
				}
			}
		})
	}
}

// file returns the path of the convention's golden matrix.
func (c convention) file(kind string) string {
	return "testdata/conformance/" + kind + "_" + strings.NewReplacer(", ", "_", " ", "_", "-", "_").Replace(c.name) + ".txt"
}

// variant returns the suffix that distinguishes configurations of one preset.
func (c convention) variant() string { return strings.TrimPrefix(c.name, c.preset) }

func (c convention) suite() toolstest.Suite {
	var patience time.Duration // the kit's default
	if c.preset == "aws" && exectest.HasRaceDetector() {
		// This preset searches each response with a regular expression. For the result of 1 MiB, that takes
		// a tenth of a second in other builds, and several seconds here.
		patience = 2 * time.Minute
	}
	return toolstest.Suite{
		Body: []byte(c.body), Other: []byte(c.other), Evidence: true, Optional: toolstest.OptionalFaults(), Patience: patience,
		Start: func(t testing.TB) (toolstest.Remote, tools.Tool) {
			remote := toolstest.NewHTTP(t, withStates(c.dialect, c.preset))
			if c.preset == "python" {
				remote.URL = asPythonApp(t, remote)
			}
			return remote, tool(t.(*testing.T), yamlf("preset: "+c.preset+"\ntimeout: 5s\n"+c.config, remote.URL))
		},
	}
}

func TestPresetsConform(t *testing.T) {
	t.Parallel()
	tried := map[string]bool{}
	for _, c := range conventions() {
		tried[c.preset] = true
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			m := toolstest.Run(t, c.suite())
			toolstest.Golden(t, m, c.file("preset"), "preset `"+c.preset+"`"+c.variant(), updating())
			applied := 0
			for _, row := range m {
				if row.Applies {
					applied++
				}
			}
			if applied < 10 {
				t.Errorf("only %d scenarios applied", applied)
			}
			checkConflictNeedsReview(t, c.preset, m)
		})
	}
	for _, name := range httptool.Presets() {
		if !tried[name] {
			t.Errorf("preset %s is not tried", name)
		}
	}
}

// checkConflictNeedsReview checks a guarantee of these presets that the kit does not require: a key
// or name that belongs to another request leads to manual review, not to success or failure.
func checkConflictNeedsReview(t *testing.T, preset string, m toolstest.Matrix) {
	t.Helper()
	switch preset {
	case "stripe", "aws", "kubernetes", "s3":
	default:
		return // these presets do not compare requests, or report a mismatch like any invalid request
	}
	for _, row := range m {
		if row.Applies && (row.Scenario == "foreign_owner" || row.Scenario == "parameter_mismatch") && row.Final != toolstest.Person {
			t.Errorf("%s ended as %s", row.Scenario, row.Final)
		}
	}
}
