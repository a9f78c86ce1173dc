package app

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/internal/rules"
	"github.com/leasehold/leasehold/internal/telemetry"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

// Reporting runs work as a process that reports its rules.
func Reporting(ctx context.Context, st *store.Store, report rules.Report, r prometheus.Registerer, log *slog.Logger, work func(context.Context) error) error {
	return rules.On(st.Pool()).NewProcess(processName(), report).Run(ctx, log, telemetry.NewDifferingRules(r), work)
}

func capabilitiesOf(reg *tools.Registry) map[string]tools.Capabilities {
	all := map[string]tools.Capabilities{}
	for _, name := range reg.Names() {
		tool, _ := reg.Get(name)
		all[name] = tool.Capabilities
	}
	return all
}
