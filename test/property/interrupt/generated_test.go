//go:build ci

package interrupt_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/worker"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

func generateChat(rng *rand.Rand, n int) *chat {
	c := &chat{task: protocol.TaskID(fmt.Sprint("chat", n)), parallel: rng.IntN(3) == 0}
	for i := range 1 + rng.IntN(4) {
		choices := []string{"get", "mail", "mail", "pay", "pay", "pay", "clerk", "clerk", "down", agent.AskUser}
		tool := choices[rng.IntN(len(choices))]
		amount := 10
		if tool == "pay" && rng.IntN(3) > 0 {
			amount = 100
		}
		c.calls = append(c.calls, toolCall(tool, fmt.Sprint("call", i), amount))
	}
	c.moment = []string{"start", "reply", "call0", "call1", "call0-mail", "approval", "approval", "rest"}[rng.IntN(8)]
	return c
}

// race approves calls, and interrupts each conversation at its moment or once it can go no further.
func (s *site) race() {
	var racing sync.WaitGroup
	defer racing.Wait()
	for task, c := range s.chats {
		s.Until(fmt.Sprint(task, " to come to rest"), func() bool {
			for _, op := range s.held() {
				if owner := s.chats[s.requestOf(op).Task]; owner.moment == "approval" {
					racing.Go(owner.interrupt)
				}
				_ = s.approve(op) // the judge knows whether it succeeded
			}
			return s.Text(`SELECT (r.finished_at IS NOT NULL
				OR EXISTS (SELECT FROM leasehold.run_waits w WHERE w.run_id = r.run_id AND (w.questions IS NOT NULL OR 'message' = ANY (w.operations)))
				OR EXISTS (SELECT FROM leasehold.tool_operations o WHERE o.run_id = r.run_id AND o.tool_name = 'down'))::text
				FROM leasehold.agent_runs r WHERE r.task_id = $1`, string(task)) == "true"
		})
		c.interrupt()
	}
}

func TestGeneratedInterrupts(t *testing.T) {
	t.Parallel()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatal("SEED: ", err)
	}
	for name, mode := range map[string]struct {
		seed  uint64
		chats int
		dying bool
	}{
		"steady":    {first, 40, false},
		"takeovers": {first + 1, 16, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			rng := rand.New(rand.NewPCG(mode.seed, 0))
			for n := range mode.chats {
				c := generateChat(rng, n)
				s.submit(c)
				if c.moment == "start" {
					c.interrupt()
				}
			}
			var st worker.Store = s.Worker
			if mode.dying {
				st = dyingStore{s.Worker}
			}
			s.startWorker(st)
			s.race()
			told := s.finish()
			t.Logf("seed %d: %v", mode.seed, told)
			if told["withdrawn"] == 0 || told["receipt"] == 0 {
				t.Error("the interrupts came too early or too late to test anything")
			}
		})
	}
}
