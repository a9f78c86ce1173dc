package failover_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/contract"
	"github.com/leasehold/leasehold/internal/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
)

// waitLimit bounds every wait. It is long because the machine may be busy.
const waitLimit = 60 * time.Second

// site is a ledger on a private server, with a witness file.
type site struct {
	t       *testing.T
	db      *pgtest.DB
	witness *contract.File
	file    string // path of the witness
}

func newSite(t *testing.T) *site {
	t.Helper()
	return newSiteOn(t, pgtest.NewPrivate(t, pgtest.Replicated()))
}

func newSiteOn(t *testing.T, db *pgtest.DB) *site {
	t.Helper()
	file := filepath.Join(t.TempDir(), "witness.json")
	return &site{t: t, db: db, witness: contract.NewFile(file), file: file}
}

// at is the ledger's database on one server; it is a lab.Database.
type at struct {
	cluster *localpg.Cluster
	name    string
}

// DSN implements lab.Database.
func (a at) DSN(role string) string {
	if role == "superuser" {
		role = localpg.Superuser
	} else {
		role = "test_" + role
	}
	return a.cluster.DSN(a.name, role)
}

func (s *site) on(c *localpg.Cluster) at { return at{c, s.db.Name} }

// multiHost is a database whose DSN lists several servers and selects the writable one.
type multiHost []at

// DSN implements lab.Database.
func (a multiHost) DSN(role string) string {
	first, err := url.Parse(a[0].DSN(role))
	if err != nil {
		panic(err)
	}
	var hosts []string
	for _, one := range a {
		u, err := url.Parse(one.DSN(role))
		if err != nil {
			panic(err)
		}
		hosts = append(hosts, u.Host)
	}
	return fmt.Sprintf("postgres://%s@%s%s?sslmode=disable&target_session_attrs=read-write&connect_timeout=2",
		first.User, strings.Join(hosts, ","), first.Path)
}

// open opens a store on db with the login of a role.
func (s *site) open(db lab.Database, role string) *store.Store {
	s.t.Helper()
	st, err := store.Open(s.t.Context(), store.Config{DSN: db.DSN(role), AppName: "test " + role, MaxConns: 9})
	if err != nil {
		s.t.Fatalf("open store as %s: %v", role, err)
	}
	s.t.Cleanup(st.Close)
	return st
}

// startKeeper runs a contract.Keeper until stop is called or the test ends.
func (s *site) startKeeper(db lab.Database, change func(*contract.Config)) (stop func()) {
	s.t.Helper()
	cfg := contract.Config{
		Durability: store.DurabilityAsynchronous, Witness: s.witness, Interval: 100 * time.Millisecond, Timeout: 5 * time.Second,
	}
	if change != nil {
		change(&cfg)
	}
	k := contract.NewKeeper(cfg, s.open(db, "reconciler"), slog.New(slog.NewTextHandler(s.t.Output(), nil)), contract.Hooks{})
	ctx, cancel := context.WithCancel(s.t.Context())
	var work sync.WaitGroup
	work.Go(func() { _ = k.Run(ctx) })
	stop = sync.OnceFunc(func() { cancel(); work.Wait() })
	s.t.Cleanup(stop)
	return stop
}

// sql executes statements on a server as the superuser, and returns what the last
// one said.
func (s *site) sql(c *localpg.Cluster, statements ...string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), waitLimit)
	defer cancel()
	conn, err := pgx.Connect(ctx, c.DSN(s.db.Name, localpg.Superuser))
	if err != nil {
		s.t.Fatalf("connect: %v", err)
	}
	defer conn.Close(context.WithoutCancel(ctx))
	var text string
	for _, sql := range statements {
		rows, err := conn.Query(ctx, sql, pgx.QueryExecModeSimpleProtocol)
		if err != nil {
			s.t.Fatalf("%s: %v", sql, err)
		}
		for rows.Next() {
			if v, err := rows.Values(); err == nil && len(v) == 1 {
				text = fmt.Sprint(v[0])
			}
		}
		if err := rows.Err(); err != nil {
			s.t.Fatalf("%s: %v", sql, err)
		}
	}
	return text
}

// until waits for a condition, within patience.
func (s *site) until(what string, met func() bool) {
	s.t.Helper()
	limit, tick := time.After(waitLimit), time.NewTicker(20*time.Millisecond)
	defer tick.Stop()
	for !met() {
		select {
		case <-tick.C:
		case <-limit:
			s.t.Fatalf("not within %s: %s", waitLimit, what)
		}
	}
}

// synchronous has commits of the primary wait for its standby.
func (s *site) synchronous() {
	s.t.Helper()
	s.sql(s.db.Cluster, `ALTER SYSTEM SET synchronous_standby_names = '*'`, `SELECT pg_reload_conf()`)
	s.until("the standby is synchronous", func() bool {
		return s.sql(s.db.Cluster, `SELECT coalesce(string_agg(sync_state, ','), '') FROM pg_stat_replication`) == "sync"
	})
}

// cutOff has a standby receive nothing more.
func (s *site) cutOff(standby *localpg.Cluster) {
	s.t.Helper()
	s.sql(standby, `ALTER SYSTEM SET primary_conninfo = ''`, `SELECT pg_reload_conf()`)
	s.until("the standby receives nothing more", func() bool {
		return s.sql(standby, `SELECT count(*) FROM pg_stat_wal_receiver`) == "0"
	})
}

// promote makes a standby a primary; it returns when it takes writes.
func (s *site) promote(standby *localpg.Cluster) {
	s.t.Helper()
	if got := s.sql(standby, `SELECT pg_promote(true, 60)`); got != "true" {
		s.t.Fatalf("promote: %s", got)
	}
}

// beat returns the number of the witness's latest heartbeat.
func (s *site) beat() int64 {
	s.t.Helper()
	b, err := s.witness.Read()
	if err != nil {
		s.t.Fatal(err)
	}
	return b.Number
}

// awaitBeats waits until the witness has n more heartbeats.
func (s *site) awaitBeats(n int64) {
	s.t.Helper()
	from := s.beat()
	s.until("the witness is told of beats", func() bool { return s.beat() >= from+n })
}

// task creates a task and returns its run.
func (s *site) task(st *store.Store, id string) (protocol.RunID, error) {
	created, err := st.CreateTasks(s.t.Context(), store.Actor{Name: "test"},
		[]store.NewTask{{TaskID: protocol.TaskID(id), Workflow: "w"}})
	if err != nil {
		return protocol.RunID{}, err
	}
	return created[0].RunID, created[0].Err
}

// command runs the CLI on db, with the site's witness.
func (s *site) command(w *lab.World, db lab.Database, args ...string) lab.CommandResult {
	s.t.Helper()
	return w.Leasehold([]string{
		"LEASEHOLD_DATABASE_DSN=" + db.DSN("operator"), "LEASEHOLD_CONTRACT_WITNESS_FILE=" + s.file,
	}, args...)
}

// status is the output of `leasehold failover status -o json`.
type status struct {
	Database store.Contract
	Loss     *contract.Loss
	Counts   store.FailoverView `json:"operations"`
	Broken   string
}

func (s *site) status(w *lab.World, db lab.Database) (status, int) {
	s.t.Helper()
	a := s.command(w, db, "failover", "status", "-o", "json")
	var out status
	if err := json.Unmarshal([]byte(a.Out), &out); err != nil {
		s.t.Fatalf("failover status: %v: %+v", err, a)
	}
	return out, a.Code
}

// freezeReceiver stops a standby's WAL receiver, and returns a function that resumes it. The
// replication connection stays open.
func (s *site) freezeReceiver(standby at) (thaw func()) {
	s.t.Helper()
	pid, err := strconv.Atoi(s.sql(standby.cluster, `SELECT pid FROM pg_stat_wal_receiver`))
	if err != nil {
		s.t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		s.t.Fatal(err)
	}
	thaw = sync.OnceFunc(func() { _ = syscall.Kill(pid, syscall.SIGCONT) })
	s.t.Cleanup(thaw)
	return thaw
}
