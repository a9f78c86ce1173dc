//go:build suite

package operator_test

import (
	"fmt"
	"time"
)

// tool is an endpoint of the service, and its configuration.
type tool struct {
	// retention is how long the service deduplicates by key. Zero means that it does not.
	retention time.Duration
	// listed gives the tool `list`, and listsIntent adds `list.intent`.
	listed, listsIntent bool
	query, approval     bool
	// once gives the tool `once_within`, and exposes it at /mcp.
	once bool
	// data is its data policy, and promises has further capabilities.
	data, promises string
	// requires is a field that its schema requires. A tool with noSchema has none.
	requires string
	noSchema bool
	// version precedes the path of its calls, and typo follows that of its query.
	version, typo string
	maxRequest    time.Duration
}

// shortRetention passes during a late restore.
const shortRetention = 3 * time.Second

var tools = map[string]tool{
	"charge": {retention: time.Hour, listed: true, listsIntent: true},
	"book":   {retention: time.Hour, listed: true},
	"label":  {retention: time.Hour},
	"ticket": {retention: shortRetention},
	"order":  {query: true, listed: true},
	"post":   {listed: true},
	"mail":   {},
	"wire":   {approval: true, listed: true, listsIntent: true},
	"ship":   {once: true, listed: true, listsIntent: true},
	"gift":   {once: true, retention: time.Hour},
	"refund": {retention: time.Hour, listed: true, listsIntent: true},
	"credit": {listed: true},
	"void":   {},
	// Only an operator who follows advice has these.
	"parcel": {query: true},
	"recall": {query: true},
	"memo":   {listed: true, data: "request: {/step: omit-from-logs}"},
	"vault":  {query: true, data: "result: {/at: mask}"},
	"index":  {query: true, promises: ", settle: 1h"},
	"deed":   {query: true, promises: ", second_person: true"},
	// A rollout changes these.
	"grant": {},
	"bonus": {},
	"relay": {},
}

var (
	callTools = []string{"charge", "book", "label", "ticket", "order", "post", "mail", "wire", "ship", "gift"}
	onceTools = []string{"ship", "ship", "gift"}
	undoTools = []string{"refund", "credit", "void"}
)

// entry returns the tool's item of the configuration, as YAML.
func (t tool) entry(name, serviceURL string, s *site) string {
	timeout := s.requestTimeout
	if t.retention > 0 {
		timeout = min(timeout, t.retention/3) // a key must outlast a request and its resend
	}
	address := serviceURL + "/tools/" + name
	config := fmt.Sprintf("url: %q, timeout: %s, connect_timeout: %s, remote_id: /id", serviceURL+t.version+"/tools/"+name, timeout, timeout*9/10)
	capabilities := fmt.Sprintf("max_request: %s, approval: %t", max(t.maxRequest, timeout), t.approval) + t.promises
	settings := ""
	switch {
	case t.retention > 0:
		capabilities += ", class: idempotency_key, retention: " + t.retention.String()
	case t.query:
		capabilities += ", class: operation_query"
	default:
		capabilities += ", class: none"
	}
	if t.query {
		config += fmt.Sprintf(`, query: {url: "%s/find%s?operation=${operation_id}"}`, address, t.typo)
	}
	intent := ", intent: /request"
	if t.once {
		capabilities += ", once_within: 1h, intent_key: /step"
		settings = "expose: true, repeat: approve, "
		intent += "/step"
	}
	if !t.listsIntent {
		intent = ""
	}
	if t.listed {
		config += fmt.Sprintf(", list: {url: %q, whole: true, items: /data, operation_id: /operation, remote_id: /id, at: /at%s}", address, intent)
	}
	if t.listed {
		settings += "pause_by_tenant: true, "
	}
	if t.data != "" {
		settings += "data: {" + t.data + "}, "
	}
	if !t.noSchema {
		settings += "input_schema: {type: object, required: [" + t.requires + "], properties: {step: {type: string}, amount: {type: integer}}}, "
	}
	return fmt.Sprintf("  - {name: %s, kind: http, description: A tool., %sconfig: {%s, capabilities: {%s}}}\n",
		name, settings, config, capabilities)
}
