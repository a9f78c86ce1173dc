package control

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/leasehold/leasehold/internal/control/causes"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// maskOperation redacts encrypted values, and the fields that the data policy hid when the operation was
// planned. It also redacts copies of those fields' values, and of the hidden values of the task's family.
func maskOperation(o store.OperationView, family familyMask) store.OperationView {
	h := hiddenFields(o)
	copies := hiddenValues(o, h)
	o.Request = family.cut(copies.Cut(datapolicy.Mask(o.Request, h.Request...)))
	o.Result = family.cut(copies.Cut(datapolicy.Mask(o.Result, h.Result...)))
	if o.Proposal != nil {
		fields := make([]string, len(h.Result))
		for i, field := range h.Result {
			fields[i] = "/result" + field
		}
		p := *o.Proposal
		p.Content = family.cut(datapolicy.Mask(p.Content, fields...))
		o.Proposal = &p
	}
	return o
}

// maskEvents redacts the events of o in place. o must not be masked yet.
func maskEvents(o store.OperationView, events []store.OperationEvent, family familyMask) []store.OperationEvent {
	h := hiddenFields(o)
	copies := hiddenValues(o, h)
	for i, e := range events {
		copies.Learn(e.Result, h.Result...)
		events[i].Result = family.cut(copies.Cut(datapolicy.Mask(e.Result, h.Result...)))
		events[i].Evidence = family.cutEvidence(copies.Cut(datapolicy.MaskEvidence(e.Evidence, h.Evidence...)), h.Result...)
	}
	return events
}

// maskRunEvents masks events. It drops an event's result and evidence unless the operation is known to have no hidden fields.
// Those documents may repeat a hidden value of the request. Lists do not load requests, so such a value could not be redacted.
func maskRunEvents(operations []store.OperationView, events []store.RunEvent, family familyMask) []store.RunEvent {
	public := make(map[protocol.OperationID]bool, len(operations))
	for _, o := range operations {
		public[o.OperationID] = len(o.Hidden) == 0
	}
	for i, e := range events {
		if !public[e.OperationID] {
			e.Result, e.Evidence = nil, nil
		}
		events[i].Result, events[i].Evidence = family.cut(datapolicy.Mask(e.Result)), family.cutEvidence(datapolicy.MaskEvidence(e.Evidence))
	}
	return events
}

// privateRuns returns a predicate that reports whether one of runs belongs to a task with hidden fields. Call it before masking runs.
// Such a run's input, result and other documents may repeat a hidden value anywhere, so the caller withholds them entirely.
func (s *Service) privateRuns(ctx context.Context, runs []store.RunView) (func(store.RunView) bool, error) {
	var tasks []protocol.TaskID
	for _, r := range runs {
		if len(r.Input)+len(r.Result)+len(r.Checkpoint)+len(r.Failure)+len(r.LastError) > 0 {
			tasks = append(tasks, r.TaskID)
		}
	}
	private, err := s.hiddenTasks(ctx, tasks)
	return func(r store.RunView) bool { return slices.Contains(private, r.TaskID) }, err
}

// maskRuns redacts runs in place, and adds their causes and errors.
func (s *Service) maskRuns(ctx context.Context, runs []store.RunView) ([]store.RunView, error) {
	private, err := s.privateRuns(ctx, runs)
	if err != nil {
		return nil, err
	}
	for i := range runs {
		r, whole := &runs[i], private(runs[i])
		*r = withoutHistory(*r)
		for _, doc := range []*json.RawMessage{&r.Input, &r.Result, &r.Checkpoint, &r.Failure, &r.LastError} {
			*doc = maskDocument(*doc, whole)
		}
	}
	return runs, s.explainRuns(ctx, runs)
}

func maskDocument(doc json.RawMessage, private bool) json.RawMessage {
	if private {
		return datapolicy.MaskWhole(doc)
	}
	return datapolicy.Mask(doc)
}

// HiddenText replaces a text that may contain a hidden field.
const HiddenText = causes.HiddenText

func maskText(text string, private bool) string {
	if private && text != "" {
		return HiddenText
	}
	return text
}

// publicDetails are the members of an audit entry's detail that cannot hold a hidden field.
var publicDetails = []string{
	"state", "status", "decision", "tool", "queue", "paused_until", "paused_at", "approved_until", "snoozed_until", "assigned_to", "before",
	"external", "compensated_by", "accept_duplicate", "revision", "from_revision", "fresh",
	"repeat_effects", "keep_signals", "previous_run_id", "operations", "contradictions", "durability", "incarnation",
	"schedule", "cron", "time_zone", "overlap", "catch_up", "changed", "step_id", "steps", "give_up", "keep_effects",
	"count", "first", "last", "may_have_run",
}

func maskDetail(detail json.RawMessage) json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(detail, &members) != nil {
		return nil
	}
	maps.DeleteFunc(members, func(name string, value json.RawMessage) bool {
		return !slices.Contains(publicDetails, name) || value[0] == '{' || value[0] == '['
	})
	masked, err := json.Marshal(members)
	if err != nil {
		return nil
	}
	return masked
}

// hiddenFields returns the operation's stored policy. An unreadable policy hides everything.
func hiddenFields(o store.OperationView) tools.Hidden {
	var h tools.Hidden
	if len(o.Hidden) > 0 && json.Unmarshal(o.Hidden, &h) != nil {
		whole := []string{""}
		return tools.Hidden{Request: whole, Result: whole, Evidence: whole}
	}
	return h
}

// hiddenValues collects the values of hidden fields, which a response may repeat elsewhere.
func hiddenValues(o store.OperationView, h tools.Hidden) *datapolicy.Copies {
	c := &datapolicy.Copies{}
	c.Learn(o.Request, h.Request...)
	c.Learn(o.Result, h.Result...)
	if len(h.Request) > 0 { // a service may repeat the digest, from which a short value could be guessed
		c.Learn(json.RawMessage(strconv.Quote(o.Digest)), "")
	}
	return c
}

// maskOperations redacts operations in place, and adds their last responses and unread messages.
func (s *Service) maskOperations(ctx context.Context, operations []store.OperationView) ([]store.OperationView, error) {
	var runs []protocol.RunID
	for _, o := range operations {
		if len(o.Request)+len(o.Result) > 0 || o.Proposal != nil {
			runs = append(runs, runOf(o.OperationID))
		}
	}
	masks, err := s.familyMasks(ctx, runs...)
	if err != nil {
		return nil, err
	}
	for i, o := range operations {
		operations[i] = maskOperation(o, masks[runOf(o.OperationID)])
	}
	return operations, s.explainOperations(ctx, operations)
}
