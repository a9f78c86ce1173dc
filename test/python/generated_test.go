//go:build suite

package python_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/python/internal/program"
)

// A resend waits for the claim's end and for max_request, so the tools with a key have short ones. On a busy machine
// that only causes another resend. The tool with a lookup must not time out before its effect.
const interpreterRules = `
  - name: post
    config: {timeout: 40s, capabilities: {class: operation_query}}
  - name: put
    config: {timeout: 2s, capabilities: {class: idempotency_key, retention: 24h, max_request: 2s}}
  - name: revert
    config: {timeout: 2s, capabilities: {class: idempotency_key, retention: 24h, max_request: 2s}}
`

// A trial submits a wave of programs before each kill. Its size is at least program.Constructs.
const (
	wave      = 4
	waves     = 6
	trialSize = wave * waves
)

func TestGeneratedWorkflowsAgreeWithGo(t *testing.T) {
	t.Parallel()
	first, until := seedSettings(t)
	for t.Run(fmt.Sprint("SEED=", first), func(t *testing.T) { runTrial(t, first) }) && time.Now().Before(until) {
		first += trialSize
	}
}

// seedSettings returns the first seed, and the time after which no further trial starts.
func seedSettings(t *testing.T) (first uint64, until time.Time) {
	t.Helper()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("DURATION"), "0s"))
	if err != nil {
		t.Fatalf("DURATION: %v", err)
	}
	if duration > 0 && os.Getenv("SEED") == "" {
		first = uint64(time.Now().UnixMilli())
	}
	return first, time.Now().Add(duration)
}

// trial runs each program as two tasks, go-SEED and python-SEED, on one worker.
type trial struct {
	*site

	worker *lab.Process
	// next is the first seed that has yet to be submitted.
	next uint64
	// retries has the tasks that the operator retries once they have failed.
	retries map[string]bool
}

func runTrial(t *testing.T, first uint64) {
	t.Helper()
	tr := &trial{site: newSite(t, "interpreter:app", "[python]", interpreterRules), next: first, retries: map[string]bool{}}
	tr.shortenLeases()
	tr.Override(map[string]string{
		"worker.park_after": "100ms", "dispatcher.pause_cap": "1s", "reconciler.backoff_base": "500ms", "reconciler.backoff_cap": "2s",
	})
	tr.startWorker(true)
	tr.startSenders()
	tr.startServers(tr.workflows, tr.tools)

	for _, kill := range [waves]func(){
		tr.killWorkflows, tr.killTools, func() { tr.killWorker(false) },
		tr.killWorkflows, tr.killTools, func() { tr.killWorker(true) },
	} {
		kill()
	}
	tr.operateUntil("all runs have ended", func() bool { return len(tr.retries) == 0 && tr.unfinished() == 0 })

	effects := 0
	for seed := first; seed < tr.next; seed++ {
		tr.compare(seed)
		effects += len(tr.service.effects(fmt.Sprint("python-", seed)))
	}
	t.Logf("%d programs had %d effects in each language; %d kills; Python runs lost %d leases, and Go runs %d",
		trialSize, effects, waves, tr.takeovers("python-%"), tr.takeovers("go-%"))
}

// startWorker starts the worker. Without its cache, every park is followed by a replay.
func (tr *trial) startWorker(cache bool) {
	options := []lab.Option{tr.As("worker"), lab.WithFile(tr.File(tr.config)), lab.Env("SERVICE=" + tr.service.address)}
	if !cache {
		options = append(options, lab.Set("worker.cache_mib", "0"))
	}
	tr.worker = tr.Start("goworker", options...)
}

// startSenders gives the tools with a key their own dispatcher and reconciler, because a claim must outlast every timeout.
func (tr *trial) startSenders() {
	without := func(tools string) lab.Option {
		entries := regexp.MustCompile(`  - name: (` + tools + `)\n(    .*\n)*`)
		return lab.WithFile(tr.File(entries.ReplaceAllString(tr.config, "")))
	}
	for _, role := range []string{"dispatcher", "reconciler"} {
		tr.Start("leasehold", tr.As(role), without("put|revert"))
		tr.Start("leasehold", tr.As(role), without("post"), lab.Set("dispatcher.send_margin", "500ms"),
			lab.Set("dispatcher.claim_ttl", "4s"), lab.Set("dispatcher.drain_timeout", "3s"),
			lab.Set("reconciler.claim_ttl", "4s"), lab.Set("reconciler.drain_timeout", "3s"))
	}
}

func (tr *trial) submitWave() {
	for range wave {
		for _, language := range []string{"go", "python"} {
			task := fmt.Sprint(language, "-", tr.next)
			input, err := json.Marshal(program.Program{Task: task, Body: program.Generate(tr.next)})
			tr.must(err)
			tr.Submit(store.NewTask{TaskID: protocol.TaskID(task), Workflow: language, Input: input})
			if program.EndingOf(tr.next) == program.NeedsRetry {
				tr.retries[task] = true
			}
		}
		tr.next++
	}
}
