//go:build suite

package replay_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/leasehold/leasehold/pkg/workflow"
)

// The names of the signals within a family.
const (
	toParent numberRequest = "up"
	toChild  numberRequest = "down"
)

// withFamilySignals makes each child send signals to its parent, and each child that is a future get some. A receiver
// waits for fewer or more signals than are sent, in any of the ways in which it waits for those of a client.
func (g *generator) withFamilySignals(list []statement) (result []statement) {
	hear := func(name numberRequest) statement {
		return statement{Kind: "signal", Variant: string(name), N: []int{0, 0, 0, 1, 2}[g.IntN(5)], OnError: g.pick("", "handle", "handle")}
	}
	// insert adds s before the last statement, which may end the task.
	insert := func(body []statement, s statement) []statement {
		for range 1 + g.IntN(2) {
			body = slices.Insert(body, g.IntN(len(body)), s)
		}
		return body
	}
	for _, s := range list {
		s.Body = g.withFamilySignals(s.Body)
		sends := s.Kind == "child"
		if sends {
			s.Body = insert(s.Body, statement{Kind: "tell"})
		}
		for i, f := range s.Futures {
			if f.Kind == "child" {
				f.Body = insert(insert(g.withFamilySignals(f.Body), statement{Kind: "tell"}), hear(toChild))
				f.Told, sends = true, true
				s.Futures[i] = f
			}
		}
		if sends && s.Kind == "group" && len(s.Futures) < maxFutures && g.IntN(2) == 0 {
			s.Futures = append(s.Futures, statement{Kind: "signal", Variant: string(toParent)})
		}
		result = append(result, s)
		for n := g.IntN(3); sends && n > 0; n-- {
			result = append(result, hear(toParent))
		}
	}
	return result
}

// noReply is the reply's name in a signal of the family, to which no workflow replies.
const noReply = "reply.family"

// message returns data that is particular to the step that sends it.
func message(step string) workflow.Request[int] {
	return workflow.Request[int]{Data: int(crc32.ChecksumIEEE([]byte(step))), ReplyTo: noReply}
}

func (e *execution) tellParent(ctx context.Context, path string) error {
	if !e.run.TaskID().IsChild() { // shrinking has moved the statement
		return nil
	}
	e.use("Signal.SendToParent")
	return toParent.SendToParent(ctx, e.run, workflow.StepID(path), message(path))
}

func (e *execution) tellChild(ctx context.Context, child started) error {
	for i := 0; child.Told && i < 2; i++ {
		e.use("Signal.SendToChild")
		step := fmt.Sprint(child.id, ".tell", i)
		if err := toChild.SendToChild(ctx, e.run, workflow.StepID(step), child.id, message(step)); err != nil {
			return err
		}
	}
	return nil
}

// familySignalsSQL returns, for each receiver and sender, the data that their journals have sent and received, in
// order. Waiting is what the receiver's newest run could still receive.
const familySignalsSQL = `WITH run AS (
		SELECT * FROM (TABLE leasehold.agent_runs UNION ALL TABLE leasehold.archived_runs) r WHERE tenant_id = $1),
	entry AS (SELECT r.task_id, j.* FROM run r JOIN leasehold.all_run_journal j USING (run_id) WHERE j.kind = 'event'),
	signal(state, receiver, sender, name, data, at, n) AS (
		SELECT 'sent', coalesce(payload #>> '{send,child}', (SELECT task_id FROM run WHERE run_id::text = split_part(e.task_id, '/', 2))),
			'task ' || task_id, payload #>> '{send,name}', payload -> 'do', created_at, revision FROM entry e WHERE payload ? 'send'
		UNION ALL SELECT 'received', task_id, payload #>> '{received,sender}', payload #>> '{received,name}',
			payload #> '{received,data}', created_at, revision FROM entry
		UNION ALL SELECT 'waiting', e.task_id, e.sender, e.name, e.data, '-infinity', e.event_id
		FROM leasehold.all_run_events e JOIN leasehold.agent_tasks t ON t.active_run_id = e.run_id WHERE t.tenant_id = $1 AND NOT e.received
		UNION ALL SELECT 'waiting', task_id, sender, name, data, 'infinity', signal_id
		FROM leasehold.pending_signals WHERE task_id IN (SELECT task_id FROM run))
	SELECT json_agg(pair) FROM (
		SELECT receiver, sender, name,
			json_agg(data ORDER BY at, n) FILTER (WHERE state = 'sent') AS sent,
			json_agg(data ORDER BY at, n) FILTER (WHERE state = 'received') AS received,
			json_agg(data ORDER BY at, n) FILTER (WHERE state = 'waiting') AS waiting
		FROM signal WHERE starts_with(sender, 'task ') GROUP BY 1, 2, 3) pair`

// checkFamilySignals checks the signals of a trial that has ended.
func (w *world) checkFamilySignals(t *trial) (v violations) {
	type pair struct {
		Receiver, Sender        string
		Name                    numberRequest
		Sent, Received, Waiting []workflow.Request[int]
	}
	for _, p := range query[[]pair](w, familySignalsSQL, t.name) {
		detail := fmt.Sprintf("%+v", p)
		for i, data := range p.Sent {
			v.unless(slices.Index(p.Sent, data) == i, "a step sends its signal once", detail)
		}
		v.unless(slices.Equal(p.Sent, slices.Concat(p.Received, p.Waiting)), "a family's signal is received once and in order, or still waits", detail)
		if p.Name == toParent {
			w.toParents.Add(int64(len(p.Received)))
		} else {
			w.toChildren.Add(int64(len(p.Received)))
		}
	}
	return v
}
