package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/internal/text/textfmt"
	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// readLists compares every tool's list with the ledger.
func (a *Auditor) readLists(ctx context.Context) {
	a.found, a.failed = unauditable(ctx, a.st, a.reg)
	for _, name := range a.reg.Names() {
		tool, _ := a.reg.Get(name)
		lister, ok := tool.Adapter.(tools.Lister)
		if !ok {
			continue
		}
		list, err := auditTool(ctx, a.st, name, lister, a.since)
		if err != nil {
			a.failed = errors.Join(a.failed, fmt.Errorf("tool %s: %w", name, err))
		}
		a.listed[name] = err == nil
		a.found = append(a.found, list...)
		for _, d := range slices.Backward(list) {
			a.byCall[auditedCall{name, d.Operation}] = d
		}
	}
}

// RecordLists tells the database which tools' lists of effects are complete: they were read without an error, and late enough
// to include every call of the lost history. Call it after an audit that was not a dry run.
func (a *Auditor) RecordLists(ctx context.Context) error {
	var listed, cleared []string
	for name, whole := range a.listed {
		tool, _ := a.reg.Get(name)
		c := tool.Capabilities
		mayLag := isLong(a.cfg, tool) || c.Settle() > 0
		if !whole || mayLag && a.began.Before(a.progress.Until.Add(c.MaxRequest()).Add(c.Settle())) {
			continue
		}
		listed = append(listed, name)
		if c.OnceWithinMS > 0 && !slices.ContainsFunc(a.found, func(d *Difference) bool { return d.Tool == name && d.lacksIntent }) {
			cleared = append(cleared, name)
		}
	}
	return a.st.RecordLists(ctx, listed, cleared)
}

// unauditable returns findings for the tools whose effects cannot be listed with this configuration. That includes
// tools that have open operations but are not configured, which an audit would otherwise silently skip.
func unauditable(ctx context.Context, st *control.Service, reg *tools.Registry) ([]*Difference, error) {
	used, failed := st.OpenTools(ctx)
	names := append(reg.Names(), used...)
	slices.Sort(names)
	found := []*Difference{}
	for _, name := range slices.Compact(names) {
		tool, configured := reg.Get(name)
		if _, ok := tool.Adapter.(tools.Lister); ok {
			continue
		}
		held, err := st.HeldSinceFailover(ctx, name)
		failed = errors.Join(failed, err)
		d := &Difference{Tool: name, Verdict: auditUnauditable, Detail: "has no list"}
		if !configured {
			d.Detail = "is not configured here"
		}
		if len(held) > 0 {
			d.Detail += fmt.Sprintf("; %d of its operations are held", len(held))
		}
		found = append(found, d)
	}
	return found, failed
}

// auditBatch is how many effects are looked up in the ledger at once.
const auditBatch = 500

func auditTool(ctx context.Context, st *control.Service, name string, l tools.Lister, since time.Time) (out []*Difference, err error) {
	defer func() {
		if recover() != nil { // the other tools' lists are still read; the value may hold a secret
			err = errors.New("the adapter panicked")
		}
	}()
	var batch []tools.Effect
	flush := func() error {
		list, err := compare(ctx, st, name, batch)
		out, batch = append(out, list...), batch[:0]
		return err
	}
	tracked, secrets := secret.Track(ctx)
	err = l.List(tracked, name, since, func(e tools.Effect) error {
		e.Result = string(secrets.JSON([]byte(e.Result)))
		batch = append(batch, e)
		if len(batch) < auditBatch {
			return nil
		}
		return flush()
	})
	if err != nil {
		if text := redact.Error(secrets.Text(err.Error())); text != err.Error() {
			err = errors.New(text)
		}
	}
	err = errors.Join(err, flush())
	return out, err
}

// compare looks up a batch of effects in the ledger.
func compare(ctx context.Context, st *control.Service, name string, batch []tools.Effect) (out []*Difference, err error) {
	ids := make([]protocol.OperationID, len(batch))
	for i, e := range batch {
		ids[i] = e.OperationID
	}
	entries, err := st.LedgerEntries(ctx, ids)
	if err != nil {
		return nil, err
	}
	known := make(map[protocol.OperationID]store.LedgerEntry, len(entries))
	for _, k := range entries {
		known[k.OperationID] = k
	}
	for _, e := range batch {
		d := &Difference{Tool: name, Operation: e.OperationID, RemoteID: e.RemoteID, At: textfmt.Timestamp(e.At), effect: &e}
		switch k, ok := known[e.OperationID]; {
		case !ok:
			d.Verdict = auditOrphan
		case k.Held:
			d.Verdict, d.Status = auditHappened, string(k.Status)
		case k.Status != protocol.OperationSucceeded:
			d.Verdict, d.Status = auditUnrecorded, string(k.Status)
		default:
			continue
		}
		out = append(out, d)
	}
	return out, nil
}
