//go:build suite

package operator_test

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

// change is a way to change state: a command, and the methods of control.Service behind it.
type change struct {
	command, methods string
	// omitted says why generated operators do not use it. The fixed seeds must use the other commands.
	omitted string
}

const (
	onlyInbox        = "it changes only the inbox, and no call or outcome"
	onlyCreates      = "a tick is an ordinary task; test/chaos checks that each fires once"
	needsAnHour      = "it needs tasks that ended an hour ago; test/chaos and test/property/replay archive"
	replacesPlatform = "it checks or revokes database privileges"
	installs         = "it sets an installation up, before any work exists"
)

var changes = []change{
	{command: "task create", methods: "CreateTasks"},
	{command: "task retry", methods: "RetryTask PlanRetry ApplyBulk"},
	{command: "run cancel", methods: "CancelRun"},
	{command: "task cancel", methods: "CancelTask CancelKeepingEffects"},
	{command: "run continue", methods: "ContinueRun"},
	{command: "run signal", methods: "SendSignal"},
	{command: "operation approve", methods: "ApproveOperation EnsureApproved"},
	{command: "operation deny", methods: "DenyOperation EnsureDenied"},
	{command: "operation amend", methods: "AmendOperation"},
	{command: "operation resolve", methods: "DecideOperation"},
	{command: "operation resend", methods: "AuthorizeResend"},
	{command: "operation settle", methods: "SettleOperation"},
	{command: "operation query", methods: "QueryDoubts"},
	{command: "operation allow-repeat", methods: "AllowRepeat"},
	{command: "queue pause", methods: "PauseQueue"},
	{command: "queue resume", methods: "ResumeQueue"},
	{command: "schedule create", methods: "CreateSchedule"},
	{command: "schedule pause", methods: "PauseSchedule"},
	{command: "tool pause", methods: "HoldTool"},
	{command: "tool resume", methods: "ReleaseTool"},
	{command: "tool dismiss", methods: "DismissReports"},
	{command: "archive purge", methods: "Purge EraseTask"},
	{command: "failover close", methods: "CloseGate"},
	{command: "failover open", methods: "SetGate"},
	{command: "failover acknowledge", methods: "AcknowledgeFailover"},
	{command: "failover audit", methods: "AuditEffect"},
	{command: "failover release", methods: "ReleaseCaughtUp"},
	{command: "failover recover", methods: "CountLostTicks"},
	{command: "failover answer", methods: "AnswerRecovery"},
	{methods: "StartCall CancelCall"}, // at /mcp

	{"operation assign", "AssignOperation", onlyInbox},
	{"operation snooze", "SnoozeOperation", onlyInbox},
	{"operation acknowledge", "AcknowledgeContradiction", onlyInbox},
	{"operation stop", "StopOperation", "it needs a resumable call; test/property/mirror generates it"},
	{"", "RevealQuestion", "it writes only an audit entry"},
	{"task say", "", "it sends a signal, as run signal does"},
	{"", "ContinueRunWithRepeat", "it follows a change of the code, which make deploys generates"},
	{"schedule update", "UpdateSchedule", onlyCreates},
	{"schedule trigger", "TriggerSchedule", onlyCreates},
	{"schedule resume", "ResumeSchedule", onlyCreates},
	{"schedule delete", "DeleteSchedule", onlyCreates},
	{"archive run", "", needsAnHour},
	{"archive verify", "RecordExport", needsAnHour},
	{"rollout canary", "SetCanary", "it only chooses the queue of a new task; test/docs follows its recipe"},
	{"rollout enforce", "", replacesPlatform},
	{"rollout rollback", "", replacesPlatform},
	{"keys rotate", "", "it writes only files"},
	{"failover durability", "SetDurability", "it needs a standby; test/e2e/failover has one"},
	{"serve setup", "", installs},
	{"migrate up", "", installs},
	{"migrate roles", "", installs},
	{"dev", "HastenRuns", "it has a database of its own; test/python reloads an app on it"},
}

// otherCommands leave the ledger alone, or start a process.
var otherCommands = regexp.MustCompile(`^(\w+ (list|show|status|export)|completion|config (print|validate|complete)|serve (credentials|exec|secrets|drop-logins)|` +
	`console (hash-password|new-cookie-key|new-token)|keys (new|seal)|run (blocked|check|questions|watch)|` +
	`tool (entries|import|preview)|failover (inputs|questions)|archive check|rollout inventory|doctor|process|size|top|version)$`)

// The reference is generated from the commands, and a test of package cli keeps it current.
func TestGrammarCoversEveryCommand(t *testing.T) {
	t.Parallel()
	reference, err := os.ReadFile(filepath.Join(programs.Root, "docs/reference/cli.md"))
	if err != nil {
		t.Fatal(err)
	}
	var found, listed []string
	for _, heading := range regexp.MustCompile(`(?m)^#+ leasehold (.+)$`).FindAllStringSubmatch(string(reference), -1) {
		isGroup := bytes.Contains(reference, []byte("# leasehold "+heading[1]+" "))
		if !isGroup && !otherCommands.MatchString(heading[1]) {
			found = append(found, heading[1])
		}
	}
	for _, c := range changes {
		if c.command != "" {
			listed = append(listed, c.command)
		}
	}
	compareWithChanges(t, found, listed)
}

// Every change through the API or the console is audited, so its method takes an actor.
func TestGrammarCoversEveryControlMethod(t *testing.T) {
	t.Parallel()
	var found, listed []string
	for method := range reflect.TypeFor[*control.Service]().Methods() {
		if slices.ContainsFunc(slices.Collect(method.Type.Ins()), hasActor) {
			found = append(found, method.Name)
		}
	}
	for _, c := range changes {
		listed = append(listed, strings.Fields(c.methods)...)
	}
	compareWithChanges(t, found, listed)
}

func hasActor(t reflect.Type) bool {
	return t == reflect.TypeFor[store.Actor]() || t == reflect.TypeFor[*store.Actor]() ||
		t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return hasActor(f.Type) })
}

func compareWithChanges(t *testing.T, found, listed []string) {
	t.Helper()
	for _, name := range found {
		if !slices.Contains(listed, name) {
			t.Errorf("%q may change state: add it to the grammar, or to changes with a reason", name)
		}
	}
	for _, name := range listed {
		if !slices.Contains(found, name) {
			t.Errorf("changes lists %q, which does not exist", name)
		}
	}
}
