package control

import (
	"context"
	"log/slog"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/workflow/agent"
)

// logInput logs an input if err, the result of storing it, is nil. It returns err. A restore loses the newest entries of the
// audit log with the inputs, so these lines are the record from which an operator repeats them. They have neither the input's
// data nor its reason, which may hold protected values.
func (s *Service) logInput(ctx context.Context, err error, kind string, by store.Actor, about ...slog.Attr) error {
	if err == nil {
		s.options.Logger.LogAttrs(ctx, slog.LevelInfo, "input accepted", append(about, slog.String("kind", kind), slog.String("actor", by.Name))...)
	}
	return err
}

// logSignal also logs a duplicate, because the first attempt has no line if the reply to its commit was lost.
func (s *Service) logSignal(ctx context.Context, g store.Signal, sent store.SentSignal, by store.Actor) {
	kind, about := "signal", []slog.Attr{runAttr(sent.RunID), slog.String("name", g.Name), slog.String("key", g.Key)}
	if g.Name == string(agent.NextMessage) {
		kind = "message"
	}
	if g.Start != nil {
		g.TaskID = g.Start.TaskID
	}
	if g.TaskID != "" {
		about = append(about, taskAttr(g.TaskID))
	}
	if sent.Duplicate {
		about = append(about, slog.Bool("duplicate", true))
	}
	if !g.AcceptedAt.IsZero() {
		about = append(about, slog.Time("accepted_at", g.AcceptedAt))
	}
	_ = s.logInput(ctx, nil, kind, by, about...)
}

func taskAttr(id protocol.TaskID) slog.Attr           { return slog.String("task_id", string(id)) }
func runAttr(id protocol.RunID) slog.Attr             { return slog.String("run_id", id.String()) }
func operationAttr(id protocol.OperationID) slog.Attr { return slog.String("operation_id", string(id)) }
