package httptool_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// These tools use no preset.
func TestEachClassConformsWithoutPreset(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	marked := func(w http.ResponseWriter, e toolstest.Effect) {
		var sent struct{ Mark string }
		_ = json.Unmarshal(e.Body, &sent) // another client's effect has no mark
		toolstest.Answer(w, http.StatusOK, map[string]string{"id": e.ID, "mark": sent.Mark})
	}
	for _, c := range []struct {
		file, title, config string
		dialect             toolstest.Dialect
	}{
		{
			"plain_key", "keys that are remembered for a day, no query",
			"capabilities: {class: idempotency_key, retention: 24h, rejects_mismatch: true, max_request: 30s}",
			toolstest.Dialect{Retention: day, Compares: true},
		},
		{
			"plain_key_query", "the same, and it can be asked",
			"query: {url: 'URL/effects'}\n" +
				"capabilities: {class: idempotency_key, retention: 24h, rejects_mismatch: true, settle: 5s, max_request: 30s}",
			toolstest.Dialect{Retention: day, Compares: true},
		},
		{
			"plain_name", "effects under a name that we choose",
			"method: PUT\nbody: '{\"mark\": \"${operation_id} ${request/amount}\"}'\n" +
				"query: {url: 'URL/effects/${key}', answers: [{pointer: /mark, in: ['${operation_id} ${request/amount}'], means: succeeded}, " +
				"{status: [200], means: key_conflict}]}\n" +
				"capabilities: {class: deterministic_id, max_request: 30s}",
			toolstest.Dialect{Recognises: toolstest.ByName, Found: marked},
		},
		{
			"plain_query", "effects that can be found by operation id",
			"query: {url: 'URL/effects'}\nlist: {url: 'URL/all', params: [{name: from, value: '${since}'}], items: /data, operation_id: /for, remote_id: /id, whole: true}\n" +
				"capabilities: {class: operation_query, settle: 5s, max_request: 30s}",
			toolstest.Dialect{Recognises: toolstest.NotAtAll, List: func(w http.ResponseWriter, all []toolstest.Effect) {
				data := []map[string]string{{"id": "by-hand"}}
				for _, e := range all {
					data = append(data, map[string]string{"id": e.ID, "for": e.Name})
				}
				toolstest.Answer(w, http.StatusOK, map[string]any{"data": data})
			}},
		},
		{
			"plain_key_first", "keys that are checked first",
			"capabilities: {class: idempotency_key, retention: 24h, key_checked_first: true, max_request: 30s}",
			toolstest.Dialect{Retention: day, KeyCheckedFirst: true},
		},
		{
			"plain_search", "rules and a search, absence is proof",
			"answers: [{pointer: /state, in: [declined], means: rejected}]\nquery: {url: 'URL/effects', found: /data/0}\n" +
				"capabilities: {class: operation_query, absence_is_proof: true, max_request: 30s}",
			toolstest.Dialect{
				Recognises: toolstest.NotAtAll,
				Found: func(w http.ResponseWriter, e toolstest.Effect) {
					toolstest.Answer(w, http.StatusOK, map[string][]string{"data": {e.ID}})
				},
				Absent:      func(w http.ResponseWriter) { toolstest.Answer(w, http.StatusOK, map[string][]string{"data": {}}) },
				FailedQuery: `{"ok":false}`, PartialList: `{"data":[],"has_more":true}`,
				UnreadableRejection: `{"state":"declined","state":"declined"}`,
			},
		},
		{
			"plain_none", "no promise",
			"capabilities: {class: none, max_request: 30s}",
			toolstest.Dialect{Recognises: toolstest.NotAtAll},
		},
	} {
		t.Run(c.file, func(t *testing.T) {
			t.Parallel()
			m := toolstest.Run(t, toolstest.Suite{Evidence: true, Optional: toolstest.OptionalFaults(), Start: func(testing.TB) (toolstest.Remote, tools.Tool) {
				r := toolstest.NewHTTP(t, withStates(c.dialect, ""))
				return r, tool(t, withURL("url: 'URL/effects/${key}'\ntimeout: 10s\n"+c.config, r.URL))
			}})
			toolstest.Golden(t, m, "testdata/conformance/"+c.file+".txt", c.title, updating())
		})
	}
}

func withURL(config, url string) string { return strings.ReplaceAll(config, "URL", url) }

func TestKitDetectsFalseKeyCheckedFirst(t *testing.T) {
	t.Parallel()
	m := toolstest.Try(t, toolstest.Suite{Evidence: true, Start: func(testing.TB) (toolstest.Remote, tools.Tool) {
		r := toolstest.NewHTTP(t, toolstest.Dialect{})
		return r, tool(t, "capabilities: {class: idempotency_key, retention: 24h, key_checked_first: true}\nurl: "+r.URL)
	}})
	for _, row := range m {
		if row.Passed() == (row.Scenario == string(toolstest.RejectedResend)) {
			t.Errorf("%s: violations %q", row.Scenario, row.Violations)
		}
	}
}

// withStates adds the states that a preset's provider reports, or else Azure's.
func withStates(d toolstest.Dialect, preset string) toolstest.Dialect {
	if preset != "python" && preset != "s3" { // their JSON bodies are only results
		d.DeclinedInBody = `{"ok":false,"error":"card_declined"}`
	}
	switch preset {
	case "aip-155":
		d.PendingState = `{"name":"operations/1"}`
		d.FailedState = `{"name":"operations/1","done":true,"error":{"code":9}}`
		d.UnknownState = `{"kind":"compute#operation","status":"PAUSED"}`
	case "aws", "s3":
		d.FailedState = `<Error><Code>InternalError</Code></Error>`
	case "stripe":
		d.FailedState = `{"object":"refund","status":"failed"}`
	case "", "none":
		d.PendingState, d.FailedState, d.UnknownState = provisioned("Creating"), provisioned("Failed"), provisioned("Paused")
	}
	return d
}

func TestKitDetectsStateThatIsReadAsVerdict(t *testing.T) {
	t.Parallel()
	for _, rule := range []string{"{status: [200], means: succeeded}", "{pointer: /properties, means: rejected}"} {
		m := toolstest.Try(t, toolstest.Suite{Optional: toolstest.OptionalFaults(), Start: func(testing.TB) (toolstest.Remote, tools.Tool) {
			r := toolstest.NewHTTP(t, withStates(toolstest.Dialect{Recognises: toolstest.NotAtAll}, ""))
			return r, tool(t, "answers: ["+rule+"]\nurl: "+r.URL)
		}})
		for _, row := range m {
			misread := strings.HasSuffix(row.Scenario, "_state") || row.Scenario == string(toolstest.DeclinedInBody) && strings.Contains(rule, "succeeded")
			if row.Passed() == misread {
				t.Errorf("%s, %s: violations %q", rule, row.Scenario, row.Violations)
			}
		}
	}
}
