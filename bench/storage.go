package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func storageExperiment() experiment {
	return experiment{
		Name: "storage", Row: "disk space of a run that calls an HTTP tool",
		Figures: []figure{
			{
				Name: "storage_live", Unit: "bytes/run", Goal: valueAtMost(12_000),
				What: "growth of all tables and indexes, after `VACUUM`, per run of 5 HTTP calls with requests and responses of 200 bytes",
			},
			{Name: "storage_archived", Unit: "bytes/run", What: "the same once the runs are archived, with their task and audit rows"},
			{Name: "storage_wal", Unit: "bytes/run", What: "WAL per run, from its creation to its end"},
		},
		Run: runStorage,
	}
}

func runStorage(ctx context.Context, b *bench, r *recorder) error {
	load := storageLoad{runs: b.opts.size(500, 20), calls: stepsEach, payload: 200}
	got, err := b.compare(ctx, b.inNewDatabase("HTTP calls", func(ctx context.Context, d *database) (sample, error) {
		f, err := load.measure(ctx, d)
		if err != nil {
			return sample{}, err
		}
		b.note("    live: %s", f.live)
		b.note("    archived: %s", f.archived)
		f.Extra["live"], f.Extra["archived"] = f.live.total(), f.archived.total()
		return f.sample, nil
	}))
	if err != nil {
		return err
	}
	r.value("storage_live", got[0].extra("live"))
	r.value("storage_archived", got[0].extra("archived"))
	r.value("storage_wal", got[0].extra("wal"))
	return nil
}

// storageLoad describes runs that call an HTTP tool.
type storageLoad struct {
	runs    int // in one round
	calls   int // in one run
	payload int // bytes of a request, and of a response
}

const (
	// storageRounds is the number of measured rounds. Each ends with a VACUUM, so that the next one
	// reuses free space as a long-lived database does.
	storageRounds = 3
	// storageSlots is the default of worker.slots.
	storageSlots = 100
)

// footprint is the disk space of one run. The sample's items are runs.
type footprint struct {
	sample

	live, archived relationSizes
}

// measure executes the load and then archives it. An uncounted first round brings the queues and
// the other tables of work in progress to their working size.
func (l storageLoad) measure(ctx context.Context, d *database) (f footprint, err error) {
	service := httptest.NewServer(l.service())
	defer service.Close()
	tool, err := httpTool(service.URL)
	if err != nil {
		return f, err
	}
	empty, err := d.relationSizes(ctx, false)
	if err != nil {
		return f, err
	}
	loops, life := newRoles(ctx)
	defer func() { err = firstOf(err, loops.stop()) }()
	st, err := d.store(ctx, "worker", workerConns)
	if err != nil {
		return f, err
	}
	var done atomic.Int64
	if err := firstOf(
		startToolDispatcher(life, loops, d, tool),
		runToolWorker(life, loops, st, storageSlots, "bench", tool.Capabilities, l.flow(&done)),
	); err != nil {
		return f, err
	}
	round := func() (time.Duration, error) {
		done.Store(0)
		began := time.Now()
		if err := createRuns(ctx, d, benchFlow, l.runs); err != nil {
			return 0, err
		}
		if err := finished(ctx, d, benchFlow, l.runs, &done, 2*time.Minute); err != nil {
			return 0, err
		}
		return time.Since(began), d.settle(ctx)
	}
	if _, err := round(); err != nil {
		return f, err
	}
	warm, err := d.relationSizes(ctx, false)
	if err != nil {
		return f, err
	}
	f.sample, err = d.metered(ctx, func() (s sample, _ error) {
		for range storageRounds {
			took, err := round()
			if err != nil {
				return s, err
			}
			s.Items, s.Elapsed = s.Items+l.runs, s.Elapsed+took
		}
		return s, nil
	})
	if err != nil {
		return f, err
	}
	live, err := d.relationSizes(ctx, false)
	if err != nil {
		return f, err
	}
	if err := archiveAll(ctx, d, f.Items+l.runs); err != nil {
		return f, err
	}
	// New runs reuse the space of the tables that archiving has emptied.
	archived, err := d.relationSizes(ctx, true)
	f.live, f.archived = live.growth(warm, f.Items), archived.growth(empty, f.Items+l.runs)
	return f, err
}

func (l storageLoad) flow(done *atomic.Int64) workflow.Workflow {
	tool, request := workflow.Tool[json.RawMessage, json.RawMessage]{Name: echoTool}, jsonOfSize(l.payload)
	return workflow.Define(benchFlow, func(ctx context.Context, run *workflow.Run, _ struct{}) (int, error) {
		for i := range l.calls {
			if _, err := tool.Call(ctx, run, protocol.StepID(fmt.Sprintf("s%d", i)), request); err != nil {
				return 0, err
			}
		}
		done.Add(1)
		return l.calls, nil
	})
}

// service responds like a typical API, with a new resource's id and a request id.
func (l storageLoad) service() http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Request-Id", "req_"+uuid.NewString()[:13])
		w.WriteHeader(http.StatusCreated)
		id := fmt.Sprintf(`{"id":"ch_%s",`, uuid.NewString()[:18])
		_, _ = io.WriteString(w, id+string(jsonOfSize(l.payload - len(id) + 1)[1:]))
	}
}

// httpTool returns an HTTP tool with an idempotency key.
func httpTool(url string) (tools.Tool, error) {
	factory := httptool.Factory()
	cfg := factory.Config().(*httptool.Config)
	cfg.Method, cfg.URL, cfg.RemoteID = http.MethodPost, url+"/v1/charges", "/id"
	cfg.Key.Header = "Idempotency-Key"
	cfg.Capabilities = httptool.Promise{Class: string(tools.ClassIdempotencyKey), Retention: 24 * time.Hour, MaxRequest: time.Minute}
	adapter, caps, err := factory.New(echoTool, cfg, tools.Deps{Logger: quiet()})
	return tools.Tool{Name: echoTool, Kind: httptool.Kind, Adapter: adapter, Capabilities: caps, Slots: storageSlots}, err
}

// archiveAll archives the database's n tasks.
func archiveAll(ctx context.Context, d *database, n int) error {
	if err := d.expireKeys(ctx); err != nil {
		return err
	}
	st, err := d.store(ctx, "operator", 2)
	if err != nil {
		return err
	}
	var after protocol.RunID
	err = until(ctx, 2*time.Minute, "the archive", func() (bool, error) {
		moved, next, err := st.ArchiveTasks(ctx, after, 100, store.Retention{{After: time.Millisecond}}, actor.Name)
		n, after = n-moved.Tasks, next
		return n == 0, err
	})
	return firstOf(err, d.settle(ctx))
}

// relationSizes holds bytes by the name of a table or index.
type relationSizes map[string]float64

// Free space maps and visibility maps are left out. They have a minimum size, which would distort a
// small load, and take less than 0.1 % of a large table.
const relationSizesSQL = `SELECT r.relname::text, pg_relation_size(r.oid)::float8
  FROM pg_class t
  CROSS JOIN LATERAL (SELECT t.oid UNION ALL SELECT t.reltoastrelid
                      UNION ALL SELECT i.indexrelid FROM pg_index i WHERE i.indrelid IN (t.oid, t.reltoastrelid)) part(oid)
  JOIN pg_class r ON r.oid = part.oid
  WHERE t.relnamespace = 'leasehold'::regnamespace AND t.relkind = 'r' AND (t.reltuples > 0 OR NOT $1)`

// relationSizes measures all tables and indexes, or only those of tables that had rows at the last
// VACUUM.
func (d *database) relationSizes(ctx context.Context, onlyWithRows bool) (relationSizes, error) {
	rows, _ := d.super.Query(ctx, relationSizesSQL, onlyWithRows) // ForEachRow returns the error
	var (
		sizes = relationSizes{}
		name  string
		size  float64
	)
	_, err := pgx.ForEachRow(rows, []any{&name, &size}, func() error {
		sizes[name] = size
		return nil
	})
	return sizes, err
}

// growth returns each relation's growth since before, divided by n.
func (s relationSizes) growth(before relationSizes, n int) relationSizes {
	grown := relationSizes{}
	for name, size := range s {
		if size != before[name] {
			grown[name] = (size - before[name]) / float64(n)
		}
	}
	return grown
}

func (s relationSizes) total() (sum float64) {
	for _, size := range s {
		sum += size
	}
	return sum
}

func (s relationSizes) String() string {
	text := fmt.Sprintf("%.0f bytes", s.total())
	for _, name := range slices.Sorted(maps.Keys(s)) {
		text += fmt.Sprintf(", %s %.0f", name, s[name])
	}
	return text
}
