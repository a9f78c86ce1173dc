//go:build release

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

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/failover/contract"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// waitLimit is a timeout or TTL that should not expire, even on a busy machine.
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

// on returns the site's database on one server.
func (s *site) on(c *localpg.Cluster) labtest.Server { return labtest.NewServer(s.t, s.db, c) }

func (s *site) primary() labtest.Server { return s.on(s.db.Cluster) }

func (s *site) until(what string, met func() bool) {
	s.t.Helper()
	lab.Until(s.t, what, met)
}

// multiHost is a database whose DSN lists several servers and selects the writable one.
type multiHost []labtest.Server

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
	s.until("the witness has more heartbeats", func() bool { return s.beat() >= from+n })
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
func (s *site) freezeReceiver(standby labtest.Server) (thaw func()) {
	s.t.Helper()
	pid, err := strconv.Atoi(standby.SQL(`SELECT pid FROM pg_stat_wal_receiver`))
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
