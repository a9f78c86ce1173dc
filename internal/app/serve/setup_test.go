//go:build ci

package serve

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/store"
)

func setUp(t *testing.T, dsn string, cfg config.Database) (*Database, error) {
	t.Helper()
	cfg.DSN = config.NewSecret(dsn)
	d, err := NewDatabase(cfg, example)
	if err != nil {
		t.Fatal(err)
	}
	return d, d.SetUp(t.Context(), slog.New(slog.DiscardHandler), time.After(0))
}

func mustSetUp(t *testing.T, dsn string, cfg config.Database) *Database {
	t.Helper()
	d, err := setUp(t, dsn, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestSecondDatabaseOfAServerNeedsOneRoundOfGrants(t *testing.T) {
	t.Parallel()
	db := pgtest.NewOwned(t)
	mustSetUp(t, db.OwnerDSN(), config.Database{})
	db.Administer(t, "CREATE ROLE second LOGIN PASSWORD '"+db.Password()+"'", "CREATE DATABASE second OWNER second",
		"REVOKE CONNECT ON DATABASE shop FROM PUBLIC")
	_, err := setUp(t, db.DSN("second", "second"), config.Database{})
	advice := regexp.MustCompile(`as an administrator, run: (.*;)`).FindStringSubmatch(fmt.Sprint(err))
	if advice == nil {
		t.Fatalf("no SQL in: %v", err)
	}
	db.Administer(t, advice[1])
	mustSetUp(t, db.DSN("second", "second"), config.Database{})
}

func TestSetUpCopesWithTheSettingsOfADatabase(t *testing.T) {
	t.Parallel()
	db := pgtest.NewOwned(t)
	db.Administer(t, "ALTER DATABASE shop SET DateStyle = 'German, DMY'", "ALTER DATABASE shop CONNECTION LIMIT 25", "REVOKE CONNECT ON DATABASE shop FROM PUBLIC")
	d := mustSetUp(t, db.OwnerDSN(), config.Database{})
	for used, want := range map[int]bool{20: false, 24: true} {
		var log strings.Builder
		d.WarnOfFewConnections(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), used)
		if strings.Contains(log.String(), "database.max_conns") != want {
			t.Errorf("with %d connections, the log has %q", used, &log)
		}
	}

	// Kustomize's Job creates its logins in this way. The query mode is that of a pooler, which reads dates as text.
	logins := []migrations.Login{{Name: "operator", Group: "operator", Password: db.Password()}}
	if _, err := (migrations.Without{Watchdog: true}).ApplyRoles(t.Context(), db.OwnerDSN(), logins); err != nil {
		t.Fatal(err)
	}
	st, err := store.Open(t.Context(), store.Config{DSN: db.DSN("shop", "operator") + "&default_query_exec_mode=exec"})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	if _, err := st.PauseQueue(t.Context(), "default", store.Actor{Name: "test", Reason: "it returns a time"}); err != nil {
		t.Error(err)
	}
}

func TestSetUpGivesUpOnADatabaseThatStaysAway(t *testing.T) {
	t.Parallel()
	if _, err := setUp(t, "postgres://shop@127.0.0.1:1/shop", config.Database{}); !strings.Contains(fmt.Sprint(err), "connection refused") {
		t.Error(err)
	}
}

func TestPoolerGetsItsSuffixAfterEachLogin(t *testing.T) {
	t.Parallel()
	dsn := provider{suffix: ".project"}.start(t)
	if _, err := setUp(t, dsn, config.Database{}); !strings.Contains(fmt.Sprint(err), "--set database.login_suffix=.project") {
		t.Error(err)
	}
	mustSetUp(t, dsn, config.Database{LoginSuffix: ".project"})
}

func TestRefusedVerifierLeadsToPlainPasswordsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	dsn := provider{refusesVerifiers: true}.start(t)
	// The tests of package migrations send one over TLS.
	for plain, want := range map[bool]string{false: "--set database.plain_passwords=true", true: "a plain password needs TLS"} {
		if _, err := setUp(t, dsn, config.Database{PlainPasswords: plain}); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// provider is a proxy with the habits of Supabase's session pooler or of Neon.
type provider struct {
	suffix           string
	refusesVerifiers bool
}

// start returns the owner's DSN for a new database.
func (p provider) start(t *testing.T) string {
	t.Helper()
	db := pgtest.NewOwned(t)
	dsn, _ := url.Parse(db.DSN("shop", "shop"+p.suffix))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	server := dsn.Host
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go p.relay(client, server)
		}
	}()
	dsn.Host = listener.Addr().String()
	return dsn.String()
}

func (p provider) relay(client net.Conn, address string) {
	defer client.Close()
	first, _ := pgproto3.NewBackend(client, client).ReceiveStartupMessage()
	startup, ok := first.(*pgproto3.StartupMessage)
	if !ok || !strings.HasSuffix(startup.Parameters["user"], p.suffix) {
		return
	}
	startup.Parameters["user"] = strings.TrimSuffix(startup.Parameters["user"], p.suffix)
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	go io.Copy(client, server)
	data, err := startup.Encode(nil)
	for buffer := make([]byte, 64<<10); err == nil; {
		if p.refusesVerifiers && bytes.Contains(data, []byte("PASSWORD 'SCRAM")) {
			data, _ = (&pgproto3.Query{String: "DO $$ BEGIN RAISE 'only plaintext passwords'; END $$"}).Encode(nil)
		}
		server.Write(data)
		var n int
		n, err = client.Read(buffer)
		data = buffer[:n]
	}
}
