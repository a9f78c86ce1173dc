//go:build compat

package compat_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/test/lab"
)

// Both versions run the script on their own copy of one database, with no process running.
func TestCommandsKeepTheirExitCodesAndOutput(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, 2, testCommandsKeepTheirExitCodesAndOutput)
}

func testCommandsKeepTheirExitCodesAndOutput(t *testing.T, release *tree) {
	u := newUpgrade(t, release, "")
	data := storeScriptData(u)
	for name, content := range scriptFiles {
		writeFile(t, filepath.Join(u.dir, name), content)
	}
	for _, format := range []string{"json", "tsv"} {
		old, now := u.copyFor(u.old, "old_"+format), u.copyFor(u.new, "new_"+format)
		now.migrate()
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			before, after := values{}, values{}
			for i, c := range script {
				// Each command runs in both versions before the next, so that both see the same ages.
				name := fmt.Sprintf("command %d (%s)", i+1, c.args)
				maps.Copy(before, data.run(t, old, name, c, format))
				maps.Copy(after, data.run(t, now, name, c, format))
			}
			checkSameValues(t, before, after)
			t.Logf("compared %d values", len(before))
		})
	}
}

// run checks a command's exit code, and returns its output without the parts that may differ.
func (s scriptData) run(t *testing.T, v version, name string, c command, format string) values {
	t.Helper()
	args := strings.Fields(s.expand(c.args) + " -o " + format)
	answer := v.tree.Run(t, s.dir, append(v.AsOperator(), "LEASEHOLD_CONFIG="+v.config), "leasehold", args...)
	if answer.Code != c.code {
		t.Errorf("%s: %s exits with %d, want %d\n%s", name, v.tree.name, answer.Code, c.code, answer.Errors)
	}
	printed := values{}
	printed.add(name, format, answer.Out)
	for position, value := range printed {
		if c.varies != "" && regexp.MustCompile(c.varies).MatchString(position) {
			printed[position] = typeOf(value)
		} else {
			printed[position] = s.maskNew(value)
		}
	}
	return printed
}

// storeScriptData has the release store runs in all states, and stops it.
func storeScriptData(u *upgrade) scriptData {
	old := u.old
	u.tool.Change(func(f *lab.Tool) {
		f.Committed = func(a *lab.Arrival) {
			if intentOf(*a) == "lost" {
				a.Drop()
			}
		}
	})
	processes := old.start()
	runs := map[string]protocol.RunID{"archived": u.archiveFinishedRuns(u.t.TempDir())}
	for _, start := range []scenario{waitingSignals, runningChildren, continuedTask, concurrencyKey, handledErrors, agentConversation} {
		start(u)
	}
	for _, task := range []protocol.TaskID{"finished", "failed"} {
		old.cli("task", "create", "-f", old.File(scriptFiles[string(task)+".yaml"]))
		old.awaitOutcome(task)
	}
	const held, lost = `tool: pay, approval: true, needs: [], request: {}`, `tool: quick, needs: [], request: {task: lost}`
	old.awaitParked(old.create("held", "plan", fmt.Sprintf(`{steps: [{id: a, %[1]s}, {id: b, %[1]s}, {id: c, %[1]s}]}`, held)))
	run := old.create("lost", "plan", fmt.Sprintf(`{steps: [{id: a, %[1]s}, {id: b, %[1]s}]}`, lost))
	old.awaitParked(run)
	old.poll("both operations need an operator", func() bool {
		return old.Op(lab.OpID(run, "a")).Attention != "" && old.Op(lab.OpID(run, "b")).Attention != ""
	})
	stop(u.t, processes...)
	for _, task := range []protocol.TaskID{"finished", "signals", "holder", "held", "lost"} {
		runs[string(task)] = old.ActiveRun(task)
	}
	const runIDs = `SELECT string_agg(run_id::text, ' ') FROM leasehold.agent_runs`
	return scriptData{u.dir, runs, old.Text(runIDs) + " " + runs["archived"].String(), time.Now()}
}

// copyFor returns v with its own copy of the site's database and witness.
func (s site) copyFor(v version, name string) version {
	v.t.Helper()
	s.db.copyTo(v.t, name)
	db := database{s.db.Cluster, name}
	if s.old.tree.protocol(v.t) >= 6 {
		// The gate closes in a copy. An acknowledgement would hold the stored calls, so the copy poses as the original.
		db.exec(v.t, `SET session_replication_role = replica; UPDATE leasehold.database_gate SET database_oid = leasehold.live_database()`)
	}
	v.World = newWorld(v.t, db, &v.tree.Programs)
	witness := filepath.Join(s.dir, "witness")
	writeFile(v.t, witness+name, readFile(v.t, witness))
	v.config = v.File(strings.ReplaceAll(readFile(v.t, v.config), witness, witness+name))
	return v
}

// scriptData describes what the release stored before the script.
type scriptData struct {
	// dir has scriptFiles.
	dir string
	// runs has the values of the script's placeholders, and runIDs lists all stored runs.
	runs     map[string]protocol.RunID
	runIDs   string
	storedAt time.Time
}

// expand replaces the placeholders of a command.
func (s scriptData) expand(args string) string {
	return regexp.MustCompile(`\{.*?\}`).ReplaceAllStringFunc(args, func(placeholder string) string {
		task, step, isOperation := strings.Cut(strings.Trim(placeholder, "{}"), "/")
		if isOperation {
			return string(lab.OpID(s.runs[task], step))
		}
		return s.runs[task].String()
	})
}

var (
	walPosition = regexp.MustCompile(`\b0/[0-9A-F]{7,8}\b`)
	idOrTime    = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)`)
)

// maskNew replaces what differs between the copies: WAL positions, and the ids and times that the
// script creates.
func (s scriptData) maskNew(value string) string {
	return idOrTime.ReplaceAllStringFunc(walPosition.ReplaceAllString(value, "LSN"), func(match string) string {
		at, err := time.Parse(time.RFC3339, match)
		switch {
		case err != nil && !strings.Contains(s.runIDs, match):
			return "ID"
		case err == nil && at.After(s.storedAt.Add(-time.Second)): // TSV has whole seconds
			return "TIME"
		}
		return match
	})
}
