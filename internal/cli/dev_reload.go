package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/store"
)

// handover is how long a reload waits for the old processes to exit. An old process that still runs a
// step or a call after that time finishes it while the new processes run.
const handover = 2 * time.Second

func reloadActor() store.Actor { return store.Actor{Name: "leasehold dev", Reason: "reload"} }

func (d *devSession) reloadIfChanged(ctx context.Context) {
	if file := d.sources.changed(d.failure != ""); file != "" {
		d.say("%s has changed", file)
		d.sources.reset()
		if err := d.reload(ctx); unlessStopped(ctx, err) != nil {
			d.suspend(err)
		}
	}
	if d.failure == "" {
		d.dismissRetired(ctx)
	}
}

// reload restarts the app together with the worker, dispatcher and reconciler. If those kept running, they would
// find the app down or at another version, and would pause its tools and postpone lookups.
func (d *devSession) reload(ctx context.Context) (err error) {
	starting, cancel := context.WithTimeout(ctx, runcheck.StartTimeout)
	defer cancel()
	brief, endBrief := context.WithTimeout(ctx, handover)
	defer endBrief()
	old := d.retire()
	if d.app.Description, err = describeApp(starting, d.options.app, d.sources.environ()...); err != nil {
		return err
	}
	old.Wait(brief)
	if err := d.configure(starting); err != nil {
		return err
	}
	d.control = d.newControl(d.cfg)
	if err := d.freeToolsPort(starting); err != nil {
		return err
	}
	if err := d.startApp(); err != nil {
		return err
	}
	if err := d.startRoles(starting); err != nil {
		return err
	}
	d.failure = ""
	d.dismissRetired(ctx)
	// The edit may have fixed a workflow or a lookup whose next try is minutes away.
	_, err = d.control.QueryDoubts(ctx, nil, "", reloadActor())
	if err := errors.Join(err, d.control.HastenRuns(ctx, reloadActor())); unlessStopped(ctx, err) != nil {
		d.say("warning: waiting runs get the new code only at their next try: %v", err)
	}
	d.say("reloaded %s", d.options.app)
	d.startCheck(ctx)
	return nil
}

// freeToolsPort stops the tool servers of earlier loads, and waits until their port is free. They still finish their running calls.
func (d *devSession) freeToolsPort(ctx context.Context) error {
	for _, group := range d.retired {
		group.Stop(appTools)
	}
	for {
		err := tryListen(ctx, listenAddress(d.app.ToolServer))
		if err == nil {
			return nil
		}
		if !loops.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("the port of the app's tools is not free: %w", err)
		}
	}
}

// suspend stops the roles and the app until the next change, so that nothing runs on outdated code or rules.
func (d *devSession) suspend(err error) {
	d.retire()
	if err.Error() == d.failure {
		d.say("the error remains, and runs still wait")
		return
	}
	d.failure = err.Error()
	d.say("%v\nruns wait until you save a fix", err)
}

// dismissRetired discards the tool settings that processes from before a reload have reported, once those processes have exited.
// Otherwise a rule that was removed from the configuration, such as a required approval, would stay in force for another minute.
func (d *devSession) dismissRetired(ctx context.Context) {
	before := len(d.retired)
	d.retired = slices.DeleteFunc(d.retired, (*supervisor.Group).Exited)
	if len(d.retired) == before {
		return
	}
	done, err := d.control.DismissReports(ctx, rules.Dismissal{}, reloadActor())
	if unlessStopped(ctx, err) != nil {
		d.say("warning: the earlier rules apply for another minute: %v", err)
	}
	for _, tool := range done.Kept {
		d.say("warning: tool %s keeps its earlier intents. See `leasehold tool dismiss --tool %[1]s --change-intents --dry-run`", tool)
	}
}
