//go:build release

package failover_test

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

// hostList is a database whose DSN lists two servers, selects the writable one, and sets no timeout.
type hostList [2]lab.Database

// DSN implements lab.Database.
func (h hostList) DSN(role string) string {
	first, err1 := url.Parse(h[0].DSN(role))
	second, err2 := url.Parse(h[1].DSN(role))
	if err := errors.Join(err1, err2); err != nil {
		panic(err)
	}
	return "postgres://" + first.User.String() + "@" + first.Host + "," + second.Host + first.Path + "?target_session_attrs=read-write"
}

// route returns the address of a pair of servers, and a function that silences the primary and
// promotes the standby. The proxy keeps acknowledging packets, so TCP notices nothing.
type route func(t *testing.T, primary, standby labtest.Server) (db lab.Database, failOver func())

func routes() map[string]route {
	return map[string]route{
		"two hosts": func(t *testing.T, primary, standby labtest.Server) (lab.Database, func()) {
			t.Helper()
			network := lab.NewProxy(t, primary.DSN("superuser"))
			return hostList{network.Wrap(primary), standby}, func() {
				network.BlackHole()
				fence(t, primary)
				standby.Promote()
			}
		},
		// Like a load balancer, the endpoint moves only the new connections.
		"one endpoint": func(t *testing.T, primary, standby labtest.Server) (lab.Database, func()) {
			t.Helper()
			network := lab.NewProxy(t, primary.DSN("superuser"))
			endpoint := lab.NewProxy(t, network.Through(primary.DSN("superuser")))
			return endpoint.Wrap(primary), func() {
				network.BlackHole()
				fence(t, primary)
				standby.Promote()
				endpoint.Redirect(standby.DSN("superuser"))
			}
		},
	}
}

func fence(t *testing.T, primary labtest.Server) {
	t.Helper()
	if err := primary.Cluster.Crash(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// checkRecovery enforces the documented 10 s on an idle machine, and allows a busy one 30 s.
func checkRecovery(t *testing.T, what string, took time.Duration) {
	t.Helper()
	t.Logf("%s %s after the promotion", what, took.Round(time.Millisecond))
	limit := 30 * time.Second
	if os.Getenv("LEASEHOLD_TEST_STRICT") == "1" {
		limit = 10 * time.Second
	}
	if took > limit {
		t.Errorf("that is more than %s", limit)
	}
}

func TestSilentPrimaryIsReplacedAtDefaultSettings(t *testing.T) {
	t.Parallel()
	for name, route := range routes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			settings := pgtest.Replicated()
			settings["full_page_writes"] = "on" // for a base backup of the standby
			s := newSiteOn(t, pgtest.NewPrivate(t, settings))
			primary, standby := s.primary(), s.on(s.db.Standby(t))
			(&pgtest.DB{Cluster: standby.Cluster}).Standby(t)
			standby.SQL(`ALTER SYSTEM SET synchronous_standby_names = '*'`, `SELECT pg_reload_conf()`)
			primary.RequireStandby()
			db, failOver := route(t, primary, standby)

			// The test's own queries bypass the proxy. The application's store does not.
			f := &fleet{World: lab.NewWorld(t, multiHost{primary, standby}, &programs), tool: lab.NewTool(t)}
			f.Operator = s.open(db, "operator")
			f.AddTool("pay", f.tool, tools.ClassIdempotencyKey, nil)
			f.Override(map[string]string{
				"contract.witness_file": s.file, "contract.durability": "synchronous",
				"contract.reopen": "lossless", "contract.platform_fences": "true",
			})
			written, err := os.ReadFile(f.ConfigFile())
			if err != nil {
				t.Fatal(err)
			}
			defaults := f.File(`http: {listen: "127.0.0.1:0"}` + "\n" + strings.TrimPrefix(string(written), lab.BaseSettings))
			var processes []*lab.Process
			for _, role := range []string{"reconciler", "worker", "dispatcher"} {
				processes = append(processes, f.Start(role, lab.WithFile(defaults), lab.Through(db.DSN(role))).Ready())
			}
			ctx, stop := context.WithCancel(t.Context())
			stopped := make(chan struct{})
			go func() { defer close(stopped); f.submit(ctx) }()
			defer func() { stop(); <-stopped }()
			s.until("the fleet is under load", func() bool { return len(f.tool.All()) >= 10*steps })

			failOver()
			promoted := time.Now()
			s.until("a task submitted after the promotion succeeds", func() bool {
				return f.Number(`SELECT count(*) FROM leasehold.agent_runs WHERE status = 'succeeded' AND created_at > $1`, promoted) > 0
			})
			checkRecovery(t, "the first new task succeeded", time.Since(promoted))
			s.until("all processes are ready, and the worker and the dispatcher listen", func() bool {
				for _, p := range processes {
					if code, _ := p.Get("/readyz"); code != http.StatusOK {
						return false
					}
				}
				return f.Number(`SELECT count(DISTINCT usename) FROM pg_stat_activity WHERE query ~ '^LISTEN' AND query !~ 'echo'`) == 2
			})
			checkRecovery(t, "all processes had recovered", time.Since(promoted))
			if d := f.tool.Duplicates(); len(d) > 0 {
				t.Errorf("duplicate effects: %v", d)
			}

			// New processes and commands must get past the silent host too.
			f.Start("worker", lab.WithFile(defaults), lab.Through(db.DSN("worker"))).Ready()
			s.command(f.World, db, "failover", "status").Must(t)
			f.Leasehold([]string{"LEASEHOLD_DATABASE_DSN=" + db.DSN("superuser")}, "migrate", "up").Must(t)
		})
	}
}

// A migration has no timeout of its own, and a lease renewal has a pool of one connection.
func TestOpenConnectionsLeaveASilentPrimary(t *testing.T) {
	t.Parallel()
	for name, route := range routes() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			primary, standby := s.primary(), s.on(s.db.Standby(t))
			db, failOver := route(t, primary, standby)
			worker := s.open(db, "worker")
			lease := protocol.Lease{RunID: protocol.RunID(uuid.New()), Owner: protocol.NewOwner(), Epoch: 1}
			renew := func() error {
				ctx, stop := context.WithTimeout(t.Context(), 2*time.Second)
				defer stop()
				_, err := worker.RenewLeases(ctx, []protocol.Lease{lease}, time.Minute)
				return err
			}
			s.until("the renewal reaches the primary", func() bool { return renew() == nil })

			if _, err := s.db.Conn(t, "superuser").Exec(t.Context(), `BEGIN; LOCK leasehold.schema_version`); err != nil {
				t.Fatal(err)
			}
			ctx, stop := context.WithTimeout(t.Context(), waitLimit)
			defer stop()
			read := make(chan error, 1)
			go func() {
				_, err := migrations.Status(ctx, db.DSN("superuser"))
				read <- err
			}()
			s.until("the migrator waits", func() bool { return primary.SQL(`SELECT count(*) FROM pg_locks WHERE NOT granted`) != "0" })

			failOver()
			promoted := time.Now()
			s.until("the renewal reaches the new primary", func() bool { return errors.Is(renew(), protocol.ErrGateClosed) })
			if err := <-read; err != nil && !strings.Contains(err.Error(), "another primary has replaced it") {
				t.Errorf("the migrator's error: %v", err)
			}
			checkRecovery(t, "both had left the old primary", time.Since(promoted))
		})
	}
}
