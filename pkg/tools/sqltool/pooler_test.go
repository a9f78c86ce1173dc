//go:build ci

package sqltool_test

import (
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/pkg/tools"
)

// pooler is a PgBouncer in transaction mode in front of a database.
type pooler struct {
	dsn string

	config string
	port   string
	cmd    *exec.Cmd
}

func newPooler(t *testing.T, dsn string) pooler {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/pgbouncer") // often not in PATH
	}
	if err != nil {
		t.Fatalf("this test needs pgbouncer (.ci/setup.sh test installs it): %v", err)
	}
	dir, err := os.MkdirTemp("", "leasehold-pooler-") // PgBouncer's user must be able to read it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	p := pooler{config: filepath.Join(dir, "pgbouncer.ini"), port: wiretest.ReservePort(t)}
	address := net.JoinHostPort("127.0.0.1", p.port)
	p.lead(t, dsn)
	args := []string{p.config}
	if os.Geteuid() == 0 {
		args = []string{"-u", "nobody", p.config} // PgBouncer refuses to run as root
	}
	p.cmd = exec.CommandContext(t.Context(), program, args...)
	p.cmd.Stdout, p.cmd.Stderr = t.Output(), t.Output()
	p.cmd.Cancel = func() error { return p.cmd.Process.Signal(syscall.SIGTERM) }
	p.cmd.WaitDelay = limit
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.cmd.Wait() }) // the test's context ends it
	until(t, "the pooler listens", func() bool {
		c, err := net.Dial("tcp", address)
		if err == nil {
			_ = c.Close()
		}
		return err == nil
	})
	p.dsn = "postgres://anybody:x@" + address + "/tool"
	return p
}

// lead writes a configuration that points to dsn. It drops all of a client's startup parameters.
func (p pooler) lead(t *testing.T, dsn string) {
	t.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	password, _ := u.User.Password()
	text := fmt.Sprintf("[databases]\ntool = host=%s port=%s dbname=%s user=%s password=%s\n[pgbouncer]\n"+
		"listen_addr = 127.0.0.1\nlisten_port = %s\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\n"+
		"default_pool_size = 3\nserver_reset_query =\n",
		u.Hostname(), u.Port(), strings.TrimPrefix(u.Path, "/"), u.User.Username(), password, p.port)
	if err := os.WriteFile(p.config, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// switchTo redirects the connected clients to another server.
func (p pooler) switchTo(t *testing.T, dsn string) {
	t.Helper()
	p.lead(t, dsn)
	if err := p.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
}

func TestEffectOccursOnceThroughPooler(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	p := newPooler(t, db.dsn)
	// Many clients share a few server sessions.
	var all sync.WaitGroup
	for range 4 {
		made := toolAt(t, p.dsn, debit, nil)
		for range 4 {
			all.Go(func() {
				mustBeIn(t, made.Call(t.Context(), request(one)), tools.Succeeded)
				mustBeIn(t, made.Query(t.Context(), request(one)), tools.Succeeded)
				mustBeIn(t, made.Call(t.Context(), request(`{"account":"a","amount":2}`)), tools.KeyConflict)
			})
		}
	}
	all.Wait()
	if n, m := db.number(t, debits), db.number(t, records); n != 1 || m != 1 {
		t.Errorf("%d effects, %d records", n, m)
	}
	other := request(`{"account":"a","amount":99999999999999999999}`)
	other.OperationID += "0"
	mustBe(t, toolAt(t, p.dsn, debit, nil).Call(t.Context(), other), tools.Rejected)
}

// The pooler drops connection settings, so the guarantees must not depend on them.
func TestCommitIsBoundedAndDurableThroughPooler(t *testing.T) {
	t.Parallel()
	pgtest.UseFresh(t)
	db := newDatabase(t)
	db.do(t, `ALTER ROLE CURRENT_USER IN DATABASE `+databaseOf(t, db.dsn)+` SET synchronous_commit = off`)
	db.do(t, `CREATE TABLE seen (setting text, value text)`)
	db.do(t, `CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		INSERT INTO seen SELECT name, setting FROM pg_settings
		WHERE name IN ('synchronous_commit', 'statement_timeout', 'idle_in_transaction_session_timeout'); RETURN NULL; END $$`)
	db.do(t, `CREATE TRIGGER look AFTER UPDATE ON leasehold_effects FOR EACH ROW EXECUTE FUNCTION look()`)
	p := newPooler(t, db.dsn)

	ended, late := make(chan struct{}), make(chan struct{})
	dsn := wire(t, p.dsn, func(_, server net.Conn, said []byte) {
		<-ended
		_, _ = server.Write(said)
		close(late)
	})
	arrive := sync.OnceFunc(func() { close(ended) })
	t.Cleanup(arrive)
	mustBe(t, toolAt(t, dsn, debit, withShortTimeout).Call(t.Context(), request(one)), tools.Unknown)
	until(t, "the server has ended the transaction", func() bool {
		return db.number(t, `SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
			AND pid <> pg_backend_pid() AND xact_start IS NOT NULL`) == 0
	})
	arrive()
	select {
	case <-late:
	case <-time.After(limit):
		t.Fatal("never: the packet has arrived")
	}
	made := toolAt(t, p.dsn, debit, withShortTimeout)
	mustBe(t, made.Query(t.Context(), request(one)), tools.Absent)
	mustBe(t, toolAt(t, p.dsn, `SELECT to_jsonb(true) FROM pg_sleep(60)`, withShortTimeout).Call(t.Context(), request(one)), tools.NotExecuted)

	mustBe(t, made.Call(t.Context(), request(one)), tools.Succeeded)
	if n := db.number(t, `SELECT count(DISTINCT setting) FROM seen
		WHERE value = CASE setting WHEN 'synchronous_commit' THEN 'on' ELSE '`+fmt.Sprint(shortTimeout.Milliseconds())+`' END`); n != 3 {
		t.Errorf("%d of the three settings held at the end of the transaction", n)
	}
	if n := db.number(t, `SELECT count(*) FROM pg_db_role_setting s JOIN pg_database d ON d.oid = setdatabase
		WHERE datname = current_database() AND 'synchronous_commit=off' = ANY (setconfig)`); n != 1 {
		t.Errorf("the role does not say otherwise: %d", n)
	}
}

func databaseOf(t *testing.T, dsn string) string {
	t.Helper()
	u, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimPrefix(u.Path, "/")
}
