package main

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
)

// buildFaultsScript builds the CLI and the roles with function tools into $1/faults.
const buildFaultsScript = `
go build -trimpath -buildvcs=false -o "$1/faults/" ./cmd/leasehold ./test/lab/faultroles
for role in worker dispatcher reconciler; do ln -sf faultroles "$1/faults/$role"; done`

// shortFaultSettings make a smoke test wait for seconds instead of minutes.
const shortFaultSettings = `
dispatcher: {drain_timeout: 1s, send_margin: 500ms}
`

func (b *bench) leaseholdUnderFaults(rows []fault) side {
	return side{"Leasehold", func(ctx context.Context) (sample, error) {
		if b.faultProgramsErr != nil {
			return sample{}, b.faultProgramsErr
		}
		var (
			on   []deployment
			more moreSettings
		)
		if b.opts.short {
			more = func(context.Context, *fleet) (string, error) { return shortFaultSettings, nil }
		}
		for range rows {
			f := &fleet{opts: b.opts, bin: filepath.Join(b.faultPrograms, faultsName)}
			defer f.close()
			if err := f.open(ctx, b.server, more); err != nil {
				return sample{}, err
			}
			on = append(on, faultFleet{f})
		}
		return measureFaults(ctx, rows, on)
	}}
}

type faultFleet struct{ *fleet }

func (f faultFleet) finish(ctx context.Context, workflow, url string) error {
	return f.fleet.finish(ctx, workflow, strconv.Quote(url))
}

func (f faultFleet) replace(ctx context.Context, sig os.Signal) error {
	roles := []string{"worker", "dispatcher", "reconciler"}
	for _, role := range roles {
		if err := f.startReplicas(ctx, role, 2); err != nil {
			return err
		}
	}
	for _, role := range roles {
		if err := f.processes[role].Process.Signal(sig); err != nil {
			return err
		}
	}
	return nil
}
