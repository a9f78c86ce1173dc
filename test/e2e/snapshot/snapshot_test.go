//go:build ci

package snapshot_test

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/leasehold/leasehold/internal/db/localpg"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

// site is a private server, and a mail service that cannot tell a repeat.
type site struct {
	*lab.World

	t       *testing.T
	db      *pgtest.DB
	cluster *localpg.Cluster
	mail    *lab.Tool
}

func newSite(t *testing.T) *site {
	t.Helper()
	db := pgtest.NewPrivate(t, pgtest.Replicated())
	s := &site{World: lab.NewWorld(t, db, &programs), t: t, db: db, cluster: db.Cluster, mail: lab.NewTool(t)}
	s.AddTool("mail", s.mail, tools.ClassNone, nil)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) startBinaries() []*lab.Process {
	return []*lab.Process{s.Start("reconciler"), s.Start("worker"), s.Start("dispatcher")}
}

func (s *site) startServe() []*lab.Process {
	environ := []string{"LEASEHOLD_DATABASE_DSN=" + s.DB.DSN("superuser"), "LEASEHOLD_SECRET=a-secret-of-more-than-thirty-two-characters", "LAB_CLIENT=serve"}
	serve := s.StartCommand("serve", environ, s.Program("leasehold"), "serve", "--config", s.ConfigFile(),
		"--listen", wiretest.ReserveAddress(s.t), "--admin-listen", "127.0.0.1:0")
	serve.AwaitLog("serving")
	return []*lab.Process{serve}
}

func stop(processes ...*lab.Process) {
	for _, p := range processes {
		p.Terminate()
	}
	for _, p := range processes {
		p.Wait()
	}
}

// restore replaces the server with a copy of its disk, at the same address.
func (s *site) restore(snapshot pgtest.Backup) {
	s.t.Helper()
	address, err := url.Parse(s.DB.DSN("superuser"))
	s.must(err)
	port, err := strconv.Atoi(address.Port())
	s.must(err)
	s.must(s.cluster.Stop(s.Ctx))
	restored, err := snapshot.Open(s.Ctx, port)
	s.must(err)
	s.cluster = restored
	s.t.Cleanup(func() { s.must(restored.Stop(context.Background())) })
}

func (s *site) submit() protocol.RunID { return s.Submit(store.NewTask{Input: lab.Chain("mail", 1)}) }

// operator runs a command with only a DSN.
func (s *site) operator(args ...string) lab.CommandResult {
	return s.Leasehold(s.AsOperator(), args...)
}

func (s *site) awaitBeats(n int64) {
	s.t.Helper()
	const beat = `SELECT beat FROM leasehold.contract_beat`
	from := s.Number(beat)
	s.Until("the reconciler commits heartbeats", func() bool { return s.Number(beat) >= from+n })
}

func (s *site) awaitObjection() {
	s.t.Helper()
	s.Until("a reconciler finds its heartbeat missing", func() bool { return s.Number(`SELECT missing_beat FROM leasehold.database_gate`) > 0 })
}

func TestRestoredSnapshotRepeatsNoEffect(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*site) []*lab.Process{"three binaries": (*site).startBinaries, "serve": (*site).startServe} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			processes := start(s)
			s.awaitBeats(2)
			stop(processes...)
			run := s.submit()
			snapshot := s.db.Backup(t)

			// A reboot needs nobody.
			s.must(s.cluster.Restart(s.Ctx))
			processes = start(s)
			s.UntilRun(run, protocol.RunSucceeded)
			stop(processes...)

			s.restore(snapshot)
			isRefused := func(stateFolder string) {
				t.Helper()
				if a := s.Leasehold(append(s.AsOperator(), "STATE_DIRECTORY="+stateFolder), "failover", "open", "--original-server", "--reason", "a mistake"); a.Code != 4 {
					t.Fatalf("the snapshot passes for the original: %+v", a)
				}
			}
			isRefused(filepath.Dir(s.ConfigFile())) // on the reconciler's host, before it starts
			start(s)
			s.awaitObjection()
			isRefused(t.TempDir())
			recovered := s.Leasehold(append(s.AsOperator(), "LEASEHOLD_CONFIG="+s.ConfigFile(), "LAB_CLIENT=operator"),
				"failover", "recover", "--fenced", "--stopped-for", "1h", "--reason", "restored a snapshot")
			recovered.Must(t)
			confirmation := regexp.MustCompile(`Question (\w+)\. Have the lost inputs`).FindStringSubmatch(recovered.Out + recovered.Errors)
			if confirmation == nil {
				t.Fatalf("no confirmation is asked for: %+v", recovered)
			}
			s.operator("failover", "answer", confirmation[1], "repeated", "--wait", "0", "--reason", "none was lost").Must(t)
			s.awaitBeats(2)
			s.UntilRun(s.submit(), protocol.RunSucceeded)
			if sent := len(s.mail.All()); sent != 2 {
				t.Errorf("two tasks have sent %d mails", sent)
			}
		})
	}
}
