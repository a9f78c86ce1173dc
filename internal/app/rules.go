package app

import (
	"context"
	"errors"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/observe/telemetry"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Reporting runs work, and meanwhile keeps this process's safety settings (report) registered in the database.
func Reporting(
	ctx context.Context, st *store.Store, report rules.Report, r prometheus.Registerer, log *slog.Logger, work func(context.Context, *rules.Process) error,
) error {
	p := rules.On(st.Pool()).NewProcess(processName(), report)
	st.SetSenders(p.Senders)
	return p.Run(ctx, log, telemetry.NewDifferingRules(r), func(ctx context.Context) error { return work(ctx, p) })
}

// RequireReport keeps a process unready until it calls reported.
func RequireReport(h *telemetry.Health) (reported func()) {
	return h.RequireEvent("rules", errors.New("the first report of the configured rules is not stored yet"))
}

func capabilitiesOf(reg *tools.Registry) map[string]tools.Capabilities {
	all := map[string]tools.Capabilities{}
	for _, name := range reg.Names() {
		tool, _ := reg.Get(name)
		all[name] = tool.Capabilities
	}
	return all
}
