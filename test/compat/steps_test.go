//go:build compat

package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// do runs one step of a script. Each case has the step's arguments beside it.
func (s *site) do(verb string, args []string) {
	s.t.Helper()
	if !s.act(verb, args) && !s.wait(verb, args) && !s.assert(verb, args) {
		s.t.Fatalf("no step is named %q", verb)
	}
}

// act runs the steps that change something. Like wait and assert, it reports whether it knows the verb.
func (s *site) act(verb string, args []string) bool {
	s.t.Helper()
	switch verb {
	case "leasehold": // ARGUMENT...
		s.cli(args...)
	case "create": // TASK WORKFLOW INPUT, in YAML. More members of the task may follow the input.
		s.cli("task", "create", "-f", s.File(fmt.Sprintf("{task_id: %s, workflow: %s, input: %s}", args[0], args[1], strings.Join(args[2:], " "))))
		if _, known := s.runs[args[0]]; !known {
			s.runs[args[0]] = s.Text(`SELECT min(run_id::text) FROM leasehold.agent_runs WHERE task_id = $1`, args[0])
		}
	case "signal": // TASK NAME DATA FLAG...
		s.cli(slices.Concat([]string{"run", "signal", args[0], args[1], "--data"}, args[2:])...)
	case "proceed": // TASK...: sends the signal "proceed".
		for _, task := range args {
			s.cli("run", "signal", task, "proceed", "--data", `"go"`)
		}
	case "approve": // TASK...: approves the next call of each that needs it.
		for _, task := range args {
			s.cli("operation", "approve", s.awaitApproval(task), "--reason", "test")
		}
	case "answer": // SUBJECT ANSWER: answers a question of the recovery.
		s.answer(args[0], args[1])
	case "start": // ROLE...
		s.start(args...)
	case "stop":
		s.stop()
	case "archive":
		s.archive()
	case "export": // WORKFLOW...: stores their running runs, which the working tree must be able to replay.
		var runs strings.Builder
		for _, workflow := range args {
			runs.WriteString(s.cli("run", "export", "--workflow", workflow))
		}
		writeFile(s.t, filepath.Join(s.dir, runsFile), runs.String())
	case "backup":
		s.db.backUp()
	case "restore":
		s.db.restore()
		s.Probe.Reset()
	case "write": // FILE TEXT, in the site's folder
		writeFile(s.t, filepath.Join(s.dir, args[0]), strings.Join(args[1:], " "))
	case "remove": // FILE
		check(s.t, os.Remove(filepath.Join(s.dir, args[0])))
	case "reject", "lose": // INTENT...: the service rejects the next request of each, or loses its response.
		for _, intent := range args {
			s.service.setFault(intent, verb)
		}
	case "lookups": // OPERATION STATUS: the service answers with that status, until the upgrade.
		s.service.answerLookups(protocol.OperationID(args[0]), s.number(args[1]))
	default:
		return false
	}
	return true
}

// activeRunSQL selects the newest run of task $1 as r, and its newest journal entry as j.
const activeRunSQL = ` FROM leasehold.agent_tasks t JOIN leasehold.agent_runs r ON r.run_id = t.active_run_id
	LEFT JOIN leasehold.run_journal j ON (j.run_id, j.revision) = (r.run_id, r.revision) WHERE t.task_id = $1 `

// wait runs the steps that wait for a state.
func (s *site) wait(verb string, args []string) bool {
	s.t.Helper()
	switch verb {
	case "parked": // TASK [EVENT]: its run is parked, for that signal or child.
		s.await(`SELECT`+activeRunSQL+`AND j.kind = 'park' AND coalesce(j.payload->'events', '[]') ?& $2`, args[0], args[1:])
	case "unapproved": // TASK...: the run of each is parked, with a call that needs approval.
		for _, task := range args {
			s.awaitApproval(task)
		}
	case "blocked": // TASK
		s.await(`SELECT`+activeRunSQL+`AND j.payload ? 'blocked' AND r.revision > $2`, args[0], s.blocked[args[0]])
		s.blocked[args[0]] = s.Number(`SELECT r.revision`+activeRunSQL, args[0])
	case "ended": // TASK OUTCOME
		s.checkOutcome(args[0], strings.Join(args[1:], " "))
	case "call": // OPERATION STATUS
		s.await(`SELECT FROM leasehold.tool_operations WHERE operation_id = $1 AND status = $2`, args[0], args[1])
	case "held": // OPERATION HOLD...: it is unsent, and has exactly these holds, in alphabetical order.
		s.await(`SELECT FROM leasehold.tool_operations WHERE operation_id = $1 AND status = 'prepared'
			AND ARRAY(SELECT unnest(leasehold.holds_of($1)) ORDER BY 1) = $2`, args[0], args[1:])
	case "fired": // SCHEDULE: it has created a task on this server.
		s.await(`SELECT FROM leasehold.agent_runs WHERE starts_with(task_id, $1) AND created_at > pg_postmaster_start_time()`, "schedule/"+args[0]+"/")
	case "questions": // SUBJECT...: the recovery asks about exactly these, in alphabetical order.
		s.awaitQuestions(args)
	case "recovered":
		s.poll("the recovery has finished", func() bool { return s.readRecovery().Finished })
	case "until": // QUERY: it returns a row. Tables change, so do not use this step after the upgrade.
		s.await(strings.Join(args, " "))
	default:
		return false
	}
	return true
}

// assert runs the steps that check something at once.
func (s *site) assert(verb string, args []string) bool {
	s.t.Helper()
	switch verb {
	case "prints": // TEXT ARGUMENT...: the command succeeds, and its output has the text.
		s.checkContains(s.cli(args[1:]...), args[0])
	case "refused": // TEXT ARGUMENT...: the command fails, and its message has the text.
		result := s.try(args[1:]...)
		if result.Code == 0 {
			s.t.Errorf("%s: the command succeeded", s.step)
		}
		s.checkContains(result.Errors, args[0])
	case "unsent": // INTENT...
		if intents := s.service.intents(); slices.ContainsFunc(args, func(intent string) bool { return slices.Contains(intents, intent) }) {
			s.t.Errorf("%s: the effects are %q", s.step, intents)
		}
	case "logged": // FILE LINE...: the file has exactly these lines, in any order.
		if got := slices.Sorted(strings.FieldsSeq(readFile(s.t, s.dir, args[0]))); !slices.Equal(got, slices.Sorted(slices.Values(args[1:]))) {
			s.t.Errorf("%s: the lines are %q", s.step, got)
		}
	case "told": // PROMPT COUNT TEXT...: the model got so many requests since the upgrade, and the last has these texts in this order.
		s.checkContains(s.lastRequest(args[0], s.number(args[1])), args[2:]...)
	default:
		return false
	}
	return true
}

func (s *site) number(text string) int {
	s.t.Helper()
	n, err := strconv.Atoi(text)
	check(s.t, err)
	return n
}

func (s *site) checkContains(text string, parts ...string) {
	s.t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			s.t.Errorf("%s: %q is missing or out of order in:\n%s", s.step, part, text)
			return
		}
	}
}

// awaitApproval waits until a task is parked with a call that needs approval, and returns the call's id.
func (s *site) awaitApproval(task string) (id string) {
	s.t.Helper()
	s.poll(task+" needs an approval", func() bool {
		id = s.Text(`SELECT min(operation_id) FROM leasehold.tool_operations
			WHERE hold = 'approval' AND status = 'prepared' AND run_id = (SELECT r.run_id`+activeRunSQL+`AND j.kind = 'park')`, task)
		return id != "null"
	})
	return id
}

// checkOutcome waits until a task has ended, or is blocked where no step has expected it. want is a status, which a result may follow.
func (s *site) checkOutcome(task, want string) {
	s.t.Helper()
	var got string
	s.poll(task+" ends", func() bool {
		s.Exec(skipUndoPausesSQL)
		got = s.Text(`SELECT (SELECT CASE WHEN r.finished_at IS NOT NULL THEN concat_ws(' ', r.status, r.result, r.failure)
			WHEN r.revision > $2 THEN 'blocked ' || (j.payload->>'blocked') END`+activeRunSQL+`)`, task, s.blocked[task])
		return got != "null"
	})
	if status, _, _ := strings.Cut(got, " "); got != want && status != want {
		s.t.Fatalf("task %s: %s, want %s", task, got, want)
	}
}

// lastRequest checks the number of requests in the conversation with a prompt, and returns the messages of the last.
func (s *site) lastRequest(prompt string, count int) string {
	s.t.Helper()
	requests := slices.DeleteFunc(s.model.Requests(), func(r modeltest.Request) bool { return r.Prompt() != prompt })
	if len(requests) != count {
		s.t.Fatalf("the model got %d valid requests", len(requests))
	}
	var told strings.Builder
	for _, r := range requests[max(0, count-1):] {
		for _, m := range r.Messages {
			fmt.Fprintln(&told, m.Reasoning, m.Content)
		}
	}
	return told.String()
}
