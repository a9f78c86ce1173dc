// Package rules reports a process's safety settings to the database, and reads the rules in force.
// The database combines the reports and enforces the result, so that a process with an older
// configuration cannot weaken a guard.
//
// A role that is started without package app reports nothing. Every database call of this package can be repeated
// after a lost response.
package rules

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Tool has the rules of one tool or pattern, as reported or as combined.
type Tool struct {
	Approval         bool   `json:"approval,omitempty"`
	SeparateApprover bool   `json:"separate_approver,omitempty"`
	SecondPerson     bool   `json:"second_person,omitempty"`
	OnceWithinMS     int64  `json:"once_within_ms,omitempty"`
	IntentKey        string `json:"intent_key,omitempty"`
	ResourceKey      string `json:"resource_key,omitempty"`
	SetsState        bool   `json:"sets_state,omitempty"`
	// Formerly is the name under which the tool's intents are stored, if it is not its own.
	Formerly  string  `json:"formerly,omitempty"`
	Protected []Field `json:"protected,omitempty"`

	// Repeat is set for a tool that is exposed at /mcp.
	Repeat string `json:"repeat,omitempty"`
	// IntentSealing identifies the encrypted parts of the intent and their digest key. Only workers report it.
	IntentSealing string `json:"intent_sealing,omitempty"`
	// Sender is [Sender.Contract]. It is not combined into the rules in force. Only a dispatcher or reconciler that
	// serves the tool reports it.
	Sender string `json:"sender,omitempty"`
	// Paths is [Sender.Paths]. It is not combined into the rules in force either.
	Paths Paths `json:"paths,omitzero"`
	// InputSchema is too large for the rules in force, which have only ChecksInput.
	InputSchema string `json:"input_schema,omitempty"`
	ChecksInput bool   `json:"checks_input,omitempty"`
	// Signature is the digest of the Python function signature from which input_schema was generated, if any. It is not
	// reported to the database.
	Signature string `json:"-"`
	// Mapping is a digest of the settings with which a dispatcher builds a request. It is not combined into the rules in
	// force.
	Mapping string `json:"mapping,omitempty"`
	// KeysChangedAt is when intent_key or resource_key last changed in the rules in force, or once_within was added. The
	// database sets it; processes do not report it.
	KeysChangedAt time.Time `json:"keys_changed_at,omitzero"`
}

// String lists the rules by their configuration keys.
func (t Tool) String() string { return strings.Join(t.list(), ", ") }

func (t Tool) list() []string {
	var list []string
	add := func(set bool, text string) {
		if set {
			list = append(list, text)
		}
	}
	add(t.Approval, "approval")
	add(t.SeparateApprover, "separate_approver")
	add(t.SecondPerson, "second_person")
	add(t.OnceWithinMS > 0, fmt.Sprint("once_within ", time.Duration(t.OnceWithinMS)*time.Millisecond))
	add(t.IntentKey != "", "intent_key "+t.IntentKey)
	add(t.ResourceKey != "", "resource_key "+t.ResourceKey)
	add(t.SetsState, "sets_state")
	add(t.Formerly != "", "formerly "+t.Formerly)
	add(t.ChecksInput, "input_schema")
	add(t.Repeat != "", "repeat "+t.Repeat)
	for _, f := range t.Protected {
		list = append(list, f.Action+" "+f.Part+f.Field)
	}
	return list
}

// Field is one rule of a data policy.
type Field struct {
	// Part is "request", "result" or "evidence".
	Part   string `json:"part"`
	Field  string `json:"field"`
	Action string `json:"action"`
}

// EncryptsRequest reports whether the rule encrypts a field of the request.
func (f Field) EncryptsRequest() bool { return f.Part == "request" && f.Action == actionEncrypt }

// Sender describes how a dispatcher or reconciler calls a tool.
type Sender struct {
	// Contract is a digest of the settings that a resend or a proof of absence relies on.
	Contract     string          `json:"contract"`
	Paths        Paths           `json:"paths,omitzero"`
	Capabilities json.RawMessage `json:"capabilities"`
	// Protects has the data rules that the sender satisfies. It must not be nil.
	Protects []Field `json:"protects"`
}

// Paths has digests of a sender's settings for calls and for queries. Unlike [Sender.Contract], these digests include
// the paths of URLs. The database uses them to compare two senders.
type Paths struct {
	// Call must match that of the operation's original sender, or a reconciler may not resend. Query must match too
	// before the reconciler may treat "not found" as proof that the call had no effect.
	Call  string `json:"call"`
	Query string `json:"query"`
}

// Retention is a reconciler's retention. The lists have an element for each rule.
type Retention struct {
	Tenants   []string `json:"tenants"`
	Workflows []string `json:"workflows"`
	Queues    []string `json:"queues"`
	ArchiveMS []int64  `json:"archive_ms"`
	PurgeMS   []int64  `json:"purge_ms"`
	Export    []bool   `json:"export"`
	ForgetMS  int64    `json:"forget_ms"`
}

// Report is what a process has configured.
type Report struct {
	Role  string
	Tools map[string]Tool
	// Senders is nil unless the process calls tools, and Retention unless it is a reconciler.
	Senders   map[string]Sender
	Retention *Retention
	// Inputs has the input types of the linked function tools. It is not reported.
	Inputs map[string]engine.InputType
}

// InForce is the combination of all reports.
type InForce struct {
	// Tools is nil until the rules have been read.
	Tools map[string]Tool `json:"tools"`
	// LiveTools and LiveModels are what the running processes have.
	LiveTools  []string `json:"live_tools"`
	LiveModels []string `json:"live_models"`
}

func (f InForce) wasRead() bool { return f.Tools != nil }

// For returns the rules of a tool, or else of its pattern.
func (f InForce) For(tool string) Tool {
	t, _ := protocol.LookupTool(f.Tools, tool)
	return t
}

// Missing describes a data rule that is in force for one part of a call, but absent from own, the process's rules. part
// is as in [Field]. Only mask and encrypt rules count. The process must apply them before it stores that part, because
// the database cannot do so on its behalf. A difference in how intents are encrypted also counts. Missing
// returns "" if nothing is missing.
func (f InForce) Missing(tool, part string, own Tool) string {
	inForce := f.For(tool)
	for _, field := range inForce.Protected {
		if field.Part == part && field.Action != actionOmit && !own.satisfies(field) {
			return fmt.Sprintf("data.%s.%s: %s", part, field.Field, field.Action)
		}
	}
	if own.IntentSealing != "" && inForce.IntentSealing != "" && own.IntentSealing != inForce.IntentSealing {
		return "the encryption of its intents"
	}
	return ""
}
