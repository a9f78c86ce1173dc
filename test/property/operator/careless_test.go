//go:build suite

package operator_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

// These operators look at no service. Clients and approvers repeat their lost inputs all the same.
const (
	// idleOperator acknowledges the restore, so that work resumes, and does nothing else.
	idleOperator = "idle"
	// pastingOperator runs every code block of the recovery's guide, and every command that is then printed.
	pastingOperator = "paste"
)

// generateCareless returns a scenario that ends in a restore. Slow clients repeat their inputs only after "hurry".
func generateCareless(seed uint64, operator string) scenario {
	const rounds = 3
	s := generateAdvised(seed)
	s.Careless = operator
	last := slices.IndexFunc(s.Rounds, func(round []string) bool { return len(round) > 0 && strings.HasPrefix(round[len(round)-1], "restore") })
	s.Rounds = s.Rounds[:last+1]
	var prompt, all []string
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		all = append(all, name+" signal approve-listed")
		if !s.Jobs[name].Slow {
			prompt = append(prompt, all[len(all)-1])
		}
	}
	s.Rounds = slices.Concat(s.Rounds, slices.Repeat([][]string{prompt}, rounds), [][]string{{"hurry"}}, slices.Repeat([][]string{all}, rounds))
	return s
}

// printedCommand matches to the end of the line, or of a quotation.
var printedCommand = regexp.MustCompile("leasehold (?:failover|operation|run|task) [^\n`\"]*")

func (t *trial) recoverCarelessly() {
	const maxPastes = 3 // of one line
	lines := []string{"leasehold failover acknowledge --fenced --reason restored"}
	if t.taken.Careless == pastingOperator {
		page := programs.Root + "/docs/operations/restore.md"
		blocks := doctest.Blocks(doctest.Section(t.test, page, "Recover lost history"), "sh")
		lines = printedCommand.FindAllString(strings.Join(blocks, "\n"), -1)
	}
	pastes := map[string]int{}
	for started := false; len(lines) > 0; lines = lines[1:] {
		pastes[lines[0]]++
		if pastes[lines[0]] > maxPastes {
			continue
		}
		args := splitCommand(lines[0])[1:]
		if args[1] == "recover" {
			args = append(args, noWait...)
		} else if slices.Contains(args, "--apply") {
			args = append(args, "--wait=1s")
		}
		result := programs.Run(t.T, t.dir, nil, "node", append(args, "--config", t.config)...)
		if !started && t.Text(`SELECT leasehold.gate_state()`) != "closed" {
			started = true
			t.startRoles()
			t.applyPause(wholeQueue, false)
		}
		if started {
			t.rest()
		}
		if t.taken.Careless == pastingOperator {
			lines = append(lines, printedCommand.FindAllString(result.Out+result.Errors, -1)...)
		}
	}
}

// approveListed approves a call that an application would show to its approvers.
func (j *activeJob) approveListed() bool {
	return slices.ContainsFunc(j.operations, func(o operation) bool {
		return o.needsApproval() && strings.Contains(j.get("/inbox/approvals?limit=1000"), o.ID) &&
			j.do(about("approve", o), "operation approve", o.ID, "--digest", o.Digest)
	})
}

// hurry releases everything, or confirms the lost inputs, although that is wrong.
func (t *trial) hurry() {
	if t.taken.Careless == pastingOperator {
		t.confirmInputs(t.questions())
		return
	}
	t.note("release")
	t.must("failover release", "--all")
}

// isAvoidableRepeat selects what a careless operator is promised. After "hurry", only a lookup of the same id stops a repeat.
func (j *activeJob) isAvoidableRepeat(v violation) bool {
	hurried := slices.ContainsFunc(j.events(), func(e event) bool { return e.is("release") && e.index < v.event.index })
	findable := tools[v.event.tool].query && v.event.operation == v.earlier.operation
	return v.rule == approvedFirst || (v.rule == effectOnce || v.rule == undoOnce) && (!hurried || findable)
}
