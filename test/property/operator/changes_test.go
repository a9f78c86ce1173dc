//go:build suite

package operator_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/property/operator/internal/script"
)

const (
	encryptsCard = "request: {/card: encrypt}"
	omitsCard    = "request: {/card: omit-from-logs}"
	// requiredField is what a stricter schema asks for.
	requiredField = "region"
)

// changedTools has each tool before and after an ordinary change of its settings. A stray process has stray instead, if that is set.
var changedTools = map[string]struct{ before, after, stray tool }{
	"corrected": {before: tool{data: "request: {/crad: encrypt}"}, after: tool{data: encryptsCard}},
	"sealed":    {before: tool{data: "result: {/at: mask}"}, after: tool{data: "result: {/at: encrypt}"}},
	"shown":     {before: tool{data: omitsCard}},
	"encrypted": {after: tool{data: encryptsCard}},
	"strict":    {after: tool{requires: requiredField}},
	"slower":    {before: tool{retention: time.Hour}, after: tool{retention: time.Hour, maxRequest: 2 * time.Second}},
	"queried":   {before: tool{retention: time.Hour}, after: tool{retention: time.Hour, query: true}},
	"briefer":   {before: tool{retention: 24 * time.Hour}, after: tool{retention: 12 * time.Hour}},
	"mistyped":  {before: tool{query: true, promises: provesAbsence}, after: tool{query: true, promises: provesAbsence, typo: "x"}},
	"moved":     {before: tool{retention: time.Hour}, after: tool{retention: time.Hour, version: "/v2"}},

	"unchecked": {tool{noSchema: true}, tool{noSchema: true}, tool{requires: requiredField}},
	"frequent":  {stray: tool{promises: ", once_within: 24h, intent_key: /amount"}},
	"keyless":   {stray: tool{promises: ", once_within: 24h, intent_key: /customer"}},
	"logged":    {stray: tool{data: omitsCard}},
	"masked":    {stray: tool{data: "result: {/id: mask}"}},
	"misrouted": {stray: tool{version: "/v3"}},
	"plain":     {stray: tool{data: encryptsCard}},
}

const provesAbsence = ", absence_is_proof: true, settle: 100ms"

// changingFleet names the processes that a change replaces.
var changingFleet = []string{"worker", "dispatcher", "reconciler", "worker2", "console"}

func (s scenario) hasChanges() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.Jobs)), func(j job) bool {
		return slices.ContainsFunc(j.Steps, func(step script.Step) bool { return changedTools[step.Tool] != changedTools[""] })
	})
}

// generateChanges returns a scenario in which the service rejects nothing. A stray process runs for a while, and every
// change of changedTools is rolled out. With an odd seed, a restore interrupts the rollout.
func generateChanges(seed uint64) scenario {
	const jobs, rounds, firstChange = 51, 9, 2
	g := generator{Rand: rand.New(rand.NewPCG(seed, 2))}
	s := scenario{Jobs: map[string]job{}, Rounds: make([][]string, rounds), Advised: true}
	s.Rounds[0] = []string{"stray " + g.pick("console", "worker", "dispatcher", "dispatcher")}
	s.Rounds[1] = []string{"stray bare", "dismiss"}
	dispatcherChanges := 0
	for i, process := range g.Perm(len(changingFleet)) {
		s.Rounds[firstChange+i] = append(s.Rounds[firstChange+i], "change "+changingFleet[process])
		if changingFleet[process] == "dispatcher" {
			dispatcherChanges = firstChange + i
		}
	}
	last := firstChange + len(changingFleet)
	s.Rounds[last] = []string{"stray", "dismiss"}
	names := slices.Sorted(maps.Keys(changedTools))
	for i := range jobs {
		name, tool := fmt.Sprint("job", i), names[i%len(names)]
		steps := []script.Step{{ID: "s1", Tool: "parcel", Undo: "credit"}, {ID: "s2", Tool: tool}, {ID: "s3", Tool: tool}}
		start, wait := g.IntN(last), script.Step{ID: "s4", Kind: script.Wait}
		switch c := changedTools[tool]; {
		case c.stray != c.before && c.before == c.after:
			start = i / len(names) / 2
		case tool == "strict":
			start = 0
			steps = slices.Insert(steps, 2, wait)
			steps[1].Undo = tool
			s.Rounds[last] = append(s.Rounds[last], name+[]string{" signal", " cancel"}[i%2])
		case tool == "mistyped":
			// Nothing can notice the typo in a call that was also sent with it.
			start = dispatcherChanges - 1
			steps = steps[:2]
			if seed%2 == 0 {
				steps[1].Fault = loseResponse
			}
		case c.before.retention > 0:
			steps[1].Fault = loseResponse
		}
		s.Jobs[name] = job{Kind: planJob, Steps: steps}
		s.Rounds[start] = append(s.Rounds[start], name+" submit")
		s.Rounds[last+1] = append(s.Rounds[last+1], name+" submit-again")
	}
	if seed%2 == 1 {
		backup := firstChange - 1 + g.IntN(3)
		s.Rounds[backup] = append(s.Rounds[backup], "backup")
		s.Rounds[backup+1] = append(s.Rounds[backup+1], "restore")
	}
	return s
}

// addChangedTools sets the files of the site's other processes, and returns the first configuration.
func (s *site) addChangedTools(config, serviceURL string) string {
	programs.Run(s.T, s.dir, nil, "node", "keys", "new", "--dir", s.dir).Must(s.T)
	keys := "data:\n"
	for _, name := range []string{"seal", "open", "digest"} {
		keys += fmt.Sprintf("  %s_keyset_file: %q\n", name, filepath.Join(s.dir, name+"_keyset"))
	}
	var before, after, stray string
	for name, c := range changedTools {
		before += c.before.entry(name, serviceURL, s)
		after += c.after.entry(name, serviceURL, s)
		stray += cmp.Or(c.stray, c.before).entry(name, serviceURL, s)
	}
	s.processes = changingFleet[:4]
	s.newConfig = s.File(config + after + keys)
	s.strayConfig = s.File(config + stray + keys)
	return config + before + keys
}

func (s *site) configOf(process string) string {
	if s.rolled[process] {
		return s.newConfig
	}
	return s.config
}

// change replaces a process with one that has the new settings.
func (t *trial) change(name string) {
	if t.rolled[name] {
		return
	}
	t.note("change " + name)
	t.rolled[name] = true
	old := t.roles[name]
	if name == "console" {
		old = t.console
		t.console, t.consoleURL = t.startConsole(t.newConfig)
	} else {
		t.startRole(name).Ready()
	}
	old.Terminate()
	old.Wait()
}

// stray stops the stray process, and starts one of the given role, if any. A bare console has no tools.
func (t *trial) stray(role string) {
	t.note("stray " + role)
	if t.strayProcess != nil {
		t.strayProcess.Terminate()
		t.strayProcess.Wait()
	}
	switch role {
	case "":
		t.strayProcess = nil
	case "bare":
		const bare = `{database: {dsn: %q}, http: {listen: "127.0.0.1:0"}, console: {listen: "127.0.0.1:0", tokens: "ann admin %s"}}`
		_, digest := access.NewToken()
		t.strayProcess, _ = t.startConsole(t.File(fmt.Sprintf(bare, t.DB.DSN("operator"), digest)))
	case "console":
		t.strayProcess, _ = t.startConsole(t.strayConfig)
	default:
		t.strayProcess = t.Start("node", t.As(role), lab.WithFile(t.strayConfig)).Ready()
	}
}

// finishChange ends the rollout, as the causes of held calls advise.
func (t *trial) finishChange() {
	if t.strayConfig == "" {
		return
	}
	t.stray("")
	for _, name := range changingFleet {
		t.change(name)
	}
	t.dismiss()
}

// withMember adds a member to a JSON object.
func withMember(object json.RawMessage, name string) json.RawMessage {
	return fmt.Appendf(nil, `{%q: "4242424242424242", %s`, name, object[1:])
}

// addRequiredField amends a call for the schema that was meant. One that a stray process has held must go on by itself.
func (j *activeJob) addRequiredField(o operation) bool {
	request := withMember([]byte(toJSON(o.Request)), requiredField)
	return o.Tool == "strict" && j.do(about("amend", o), "operation amend", o.ID, "--digest", o.Digest, "--request", j.File(string(request)))
}

// submitAgain repeats the submission of an existing task, whose requests still fit their schemas.
func (j *activeJob) submitAgain() bool {
	if len(j.runs) == 0 || j.Steps[1].Tool == "strict" {
		return false
	}
	if !j.submit() {
		j.T.Errorf("%s cannot be submitted again: %s", j.name, j.lastRefusal)
	}
	return true
}

func (j *activeJob) judgeChanges() (found []violation) {
	if slices.ContainsFunc(j.runs, func(r run) bool { return r.Status == "failed" }) && !j.has("deny") {
		found = append(found, violation{rule: changeFailsNothing})
	}
	review, reviewed := find(j.events(), func(e event) bool {
		return e.is("confirm", "deny") && strings.Contains("slower queried briefer", e.tool)
	})
	if reviewed && !j.has("restore") {
		found = append(found, violation{rule: changeNeedsNoReview, event: review})
	}
	return found
}
