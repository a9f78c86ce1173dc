package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/internal/testutil/modeltest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/chaos/remote"
	"github.com/leasehold/leasehold/test/lab"
)

type options struct {
	duration time.Duration
	seed     uint64
	folder   string
	live     int
	plan     bool
	managed  bool
}

func main() {
	var o options
	flag.DurationVar(&o.duration, "duration", time.Minute, "how long faults are injected")
	flag.Uint64Var(&o.seed, "seed", 0, "the seed of schedule and plans; 0 draws one")
	flag.StringVar(&o.folder, "out", filepath.Join("artifacts", "chaos"), "where the figures go, and the histories of a failure")
	flag.IntVar(&o.live, "live", 40, "how many runs are kept under way")
	flag.BoolVar(&o.plan, "plan", false, "only print the schedule")
	flag.BoolVar(&o.managed, "managed", false, "call no WAL function, so that a reconciler must acknowledge each crash as a failover")
	flag.Parse()
	if o.seed == 0 {
		o.seed = uint64(rand.Uint32()) + 1
	}
	if o.duration < 10*time.Second {
		fmt.Fprintln(os.Stderr, "chaos: --duration must be at least 10s")
		os.Exit(2)
	}
	if o.plan {
		for _, e := range schedule(o.seed, o.duration) {
			_, _ = fmt.Fprintln(os.Stdout, e)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "chaos:", err)
		os.Exit(1)
	}
}

// settleLimit bounds the time for all work to finish after the last fault. It covers the longest
// possible sequence: a backward clock jump of 20 s, a pause of 30 s, and three attempts of longTool
// with a send window of 31 s each.
const settleLimit = 150 * time.Second

func run(ctx context.Context, o options) error {
	folder := filepath.Join(o.folder, fmt.Sprintf("seed-%d", o.seed))
	if err := os.RemoveAll(folder); err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o750); err != nil {
		return err
	}
	s := lab.NewStandalone(ctx, os.Stdout)
	defer s.Close()
	s.Logf("seed %d, %s of faults", o.seed, o.duration)

	var f figures
	s.Do(func() { f = execute(s, o, folder) })
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if f.Seed == 0 {
		return errors.New("could not be performed to the end")
	}
	f.print(os.Stdout)
	if err := f.save(folder); err != nil {
		return err
	}
	if s.Err() != nil || !f.passed() {
		return fmt.Errorf("FAILED; histories are in %s; make chaos SEED=%d DURATION=%s repeats the schedule", folder, o.seed, o.duration)
	}
	return nil
}

// execute starts the system, injects the faults, waits for all work to finish, and checks the
// result.
func execute(s *lab.Standalone, o options, folder string) figures {
	f := figures{
		Duration: o.duration, Processes: map[string]int{"worker": 3, "dispatcher": 2, "reconciler": 2},
	}
	svc, err := remote.Start(filepath.Join(folder, "remote.jsonl"))
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() {
		if err := svc.Close(); err != nil {
			s.Errorf("%v", err)
		}
	})
	db := startDatabase(s, migrations.Without{WAL: o.managed})
	f.PostgreSQL = db.cluster.Binaries().Version
	programs := &lab.Programs{Root: ".", Extra: []string{"./test/chaos/internal/errands"}}
	w := lab.NewWorld(s, db, programs)
	// Without a witness, each crash would keep the gate closed for five more seconds, and too few calls would meet the other faults.
	w.Override(map[string]string{"contract.witness_file": filepath.Join(s.TempDir(), "witness.json")})
	if o.managed {
		w.Override(map[string]string{
			"contract.durability": "platform", "contract.reopen": "lossless", "contract.platform_fences": "true",
		})
	}
	paths := addTools(w, svc)
	model := modeltest.Start(followPlan)
	s.Cleanup(model.Close)
	w.AddModel("main", model.BaseURL)
	c := newFleet(w, db, f.Processes, paths[remote.Queryable].Through(svc.URL))
	s.Logf("%d processes work on PostgreSQL %s", len(c.replicas), f.PostgreSQL)

	probe, err := pgxpool.New(s.Context(), db.DSN("superuser"))
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(probe.Close)
	load := &workload{
		s: s, operator: w.Operator, probe: probe, svc: svc, seed: o.seed, live: o.live,
		created: map[protocol.TaskID]bool{}, cancelled: map[protocol.RunID]struct{}{},
		firstSeen: map[string]time.Time{}, definitions: map[protocol.TaskID]store.NewTask{},
	}
	kept := newRetention(load, db)
	t := &injector{s: s, db: db, fleet: c, tools: paths, svc: svc, injected: map[kind]int{}}

	load.startTicks()
	stopLoad := load.start(100, append(load.activities(), kept.repeating()...))
	defer stopLoad()
	stopDeleting := load.start(200, kept.deleting())
	defer stopDeleting()
	var filling sync.WaitGroup
	filled := make(chan struct{})
	filling.Go(func() { c.supervise(db, filled) })
	t.run(s.Context(), schedule(o.seed, o.duration))
	stopLoad()
	svc.Disarm()
	for _, r := range c.replicas {
		f.Cut += r.proxy.CutReplies(0, 0)
	}
	for _, p := range paths {
		p.CutReplies(0, 0)
	}
	s.Logf("all faults are lifted")
	load.stopTicks()

	// A process may still be draining. It can be the only one with the release that a blocked run needs.
	f.SettleTime = settle(s, load)
	stopDeleting()
	close(filled)
	filling.Wait()
	s.Do(func() { count(s, &f, t, kept, o.seed) })
	if s.Err() != nil || !f.passed() {
		if err := keepHistories(s.Context(), db, c, folder); err != nil {
			s.Errorf("%v", err)
		}
	}
	return f
}

// addTools configures a tool for each endpoint of the service, each behind its own proxy.
func addTools(w *lab.World, svc *remote.Service) map[remote.Endpoint]*lab.Proxy {
	paths := map[remote.Endpoint]*lab.Proxy{}
	for endpoint, class := range map[remote.Endpoint]tools.Class{
		remote.Keyed: tools.ClassIdempotencyKey, remote.Named: tools.ClassDeterministicID,
		remote.Queryable: tools.ClassOperationQuery, remote.Plain: tools.ClassNone,
	} {
		path := lab.NewProxy(w.T, svc.URL)
		paths[endpoint] = path
		names := []string{string(endpoint)}
		// Keys last a day, so only an erasure deletes a task that has called the keyed endpoint.
		if endpoint == remote.Named {
			names = append(names, onceTool)
		}
		for _, name := range names {
			w.AddToolAt(name, path.Through(svc.URL)+"/"+string(endpoint), class, func(cfg map[string]any) {
				cfg["timeout"] = remote.RequestTimeout.String()
				capabilities := cfg["capabilities"].(map[string]any)
				capabilities["max_request"] = remote.MaxRequest.String()
				if class != tools.ClassNone {
					capabilities["settle"] = remote.Settle.String()
				}
				if class == tools.ClassOperationQuery {
					capabilities["absence_is_proof"] = true
				}
				if name == onceTool {
					capabilities["intent_key"], capabilities["once_within"] = "/invoice", "8760h"
				}
			})
		}
	}
	return paths
}

// settle waits until no run or operation is open, for at most settleLimit. The operator keeps
// deciding meanwhile.
func settle(s *lab.Standalone, load *workload) time.Duration {
	began := time.Now()
	ctx, stop := context.WithTimeout(s.Context(), settleLimit)
	defer stop()
	for {
		var open int
		err := load.probe.QueryRow(ctx, `
			SELECT (SELECT count(*) FROM leasehold.agent_runs WHERE status IN ('pending','running'))
			     + (SELECT count(*) FROM leasehold.tool_operations WHERE status IN ('prepared','dispatching','unknown'))`).Scan(&open)
		if err == nil && open == 0 {
			return time.Since(began)
		}
		if !pause(ctx, 100*time.Millisecond) {
			return time.Since(began) // checkLedgers reports what is still open
		}
		_, _ = load.decide(ctx), load.signal(ctx) // the next round retries both
	}
}

// count fills in the figures and the verdict.
func count(s *lab.Standalone, f *figures, t *injector, kept *retention, seed uint64) {
	load, steps := kept.load, t.steps()
	violations, err := kept.check(s.Context(), f, len(steps) > 0)
	if err != nil {
		s.Fatal(err)
	}
	a, err := readSnapshot(s.Context(), load.probe)
	if err != nil {
		s.Fatal(err)
	}
	findings, err := load.operator.Doctor(s.Context(), store.DoctorOptions{})
	if err != nil {
		s.Fatal(err)
	}
	records := t.svc.Records()
	violations = slices.Concat(violations, checkLedgers(a, records, load), duplicateIntents(a, records), illegalStates(findings, len(steps) > 0))
	children, families, err := checkFamilies(s.Context(), load.probe)
	if err != nil {
		s.Fatal(err)
	}
	f.Children, violations = children, append(violations, families...)
	agents, repeated, err := checkAgents(s.Context(), load.probe)
	if err != nil {
		s.Fatal(err)
	}
	f.Agents, violations = agents, append(violations, repeated...)
	mixed, excess := checkMixed(a, records)
	f.Mixed = mixed
	violations = append(violations, excess...)
	f.Injected, f.Remote = t.counts(), t.svc.Struck()
	violations = append(violations, load.tickViolations(a)...)
	f.add(a, records, steps, violations)
	load.mu.Lock()
	f.Tasks, f.Retried = len(load.created), load.retried
	load.mu.Unlock()
	f.StaleWrites = t.fleet.staleWrites(a.Takeovers)
	f.StaleResults = t.fleet.count("late response stored as evidence")
	f.Restarts = t.fleet.ended()
	f.Seed = seed
	f.floors()
}
