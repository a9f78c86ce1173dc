package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

// plans holds the query plans of the hot statements, including those inside functions, on an
// experiment's final data. They come from its first database to be closed, after measurement has
// ended there.
type plans struct {
	mu sync.Mutex // guards all: notices arrive on the connections' own goroutines
	// slowest is the slowest execution of each statement.
	slowest map[string]plan
	taken   bool
	err     error
}

type plan struct {
	ms   float64
	text string
}

// explainSettings load auto_explain, which requires a superuser.
var explainSettings = map[string]string{
	"session_preload_libraries":          "auto_explain",
	"auto_explain.log_min_duration":      "0",
	"auto_explain.log_analyze":           "on",
	"auto_explain.log_buffers":           "on",
	"auto_explain.log_triggers":          "on",
	"auto_explain.log_nested_statements": "on",
	// Parameters would be most of the text. PostgreSQL 15 reports this setting as unknown.
	"auto_explain.log_parameter_max_length": "0",
	"client_min_messages":                   "log",
}

// take explains one round of calls on a database.
func (p *plans) take(d *database) {
	if p.taken {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	p.forget()
	st, err := store.Open(ctx, store.Config{
		DSN: d.server.cluster.DSN(d.name, localpg.Superuser), MaxConns: 1, AppName: "bench plans", Logger: quiet(),
		BeforeConnect: func(_ context.Context, cc *pgx.ConnConfig) error {
			for name, value := range explainSettings {
				cc.RuntimeParams[name] = value
			}
			cc.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { p.hear(n.Message) }
			return nil
		},
	})
	if err == nil {
		defer st.Close()
		// The first round warms the caches and plans. The second is representative.
		for range 2 {
			p.forget()
			if err = hotRound(ctx, d, st); err != nil {
				break
			}
		}
	}
	p.taken, p.err = err == nil, err
}

func (p *plans) forget() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slowest = map[string]plan{}
}

var explained = regexp.MustCompile(`(?s)^duration: ([\d.]+) ms  plan:\nQuery Text: (.*)$`)

func (p *plans) hear(message string) {
	m := explained.FindStringSubmatch(message)
	if m == nil {
		return
	}
	took, _ := strconv.ParseFloat(m[1], 64)
	statement, _, _ := strings.Cut(m[2], "  (cost=") // with the plan's first node
	p.mu.Lock()
	defer p.mu.Unlock()
	if took >= p.slowest[statement].ms {
		p.slowest[statement] = plan{took, m[2]}
	}
}

// list writes complete plans, slowest first, until room is used up.
func (p *plans) list(out *strings.Builder, room int) error {
	if !p.taken {
		return errors.Join(errors.New("no database of ours could be explained"), p.err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.SortedFunc(maps.Values(p.slowest), func(a, b plan) int { return cmp.Compare(b.ms, a.ms) })
	for i, s := range all {
		text := fmt.Sprintf("%.3f ms  %s\n\n", s.ms, s.text)
		room -= len(text)
		if room < 0 {
			fmt.Fprintf(out, "and %d faster statements\n", len(all)-i)
			break
		}
		out.WriteString(text)
	}
	return nil
}

// hotRound makes each hot-path call once, with batches of 100. It takes over expired leases, plans
// an operation for half of the runs and completes the others. It then claims and completes the
// prepared operations.
func hotRound(ctx context.Context, d *database, st *store.Store) error {
	const batch = 100
	if err := d.behindGuards(ctx, expiredFleetSQL, 2*batch); err != nil {
		return err
	}
	if _, err := st.RequeueExpired(ctx, 2*batch); err != nil {
		return err
	}
	var halves [2][]*heldRun
	for i := range halves {
		got, err := st.AcquireRuns(ctx, acquireRequest(benchFlow, batch))
		if err != nil {
			return err
		}
		for _, a := range got {
			halves[i] = append(halves[i], &heldRun{lease: a.Lease, revision: a.Revision})
		}
	}
	going, ending := halves[0], halves[1]
	if len(going) == 0 || len(ending) == 0 {
		return errors.New("the runs of the round are not to be had")
	}
	leases := leasesOf(going)
	whole := make([]store.Acquired, len(leases)) // resumed runs, so their journals are read
	for i, l := range leases {
		whole[i].Lease = l
	}
	if _, err := st.ReadRuns(ctx, whole); err != nil {
		return err
	}
	if err := going[0].commit(ctx, st, going[0].step(payload256)).Err; err != nil {
		return err
	}
	var group errgroup.Group
	for _, r := range going {
		group.Go(func() error { return r.commit(ctx, st, r.plan()).Err })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if err := renewAll(ctx, st, leases); err != nil {
		return err
	}
	claimed, err := claim(ctx, st, batch)
	if err != nil {
		return err
	}
	if _, err := st.CompleteOperations(ctx, resultsOf(claimed)); err != nil {
		return err
	}
	ids := make([]protocol.OperationID, len(claimed))
	for i, op := range claimed {
		ids[i] = op.Claim.OperationID
	}
	if _, err := st.ReadOperations(ctx, leases, ids); err != nil {
		return err
	}
	for _, r := range ending {
		group.Go(func() error {
			return st.Commit(ctx, store.Write{
				Lease: r.lease, Expected: r.revision, Call: protocol.NewCallID(), Kind: store.WriteComplete, TTL: leaseTTL,
			}).Err
		})
	}
	return group.Wait()
}
