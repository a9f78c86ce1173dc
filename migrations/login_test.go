package migrations_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/migrations"
	"github.com/leasehold/leasehold/pkg/store"
)

// overTLS returns a DSN for one TLS connection to the database. The channel gets what the client sent.
func overTLS(t *testing.T, dsn string) (string, <-chan string) {
	t.Helper()
	issuer := httptest.NewTLSServer(nil)
	issuer.Close()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: issuer.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	at, _ := url.Parse(dsn)
	server, err := net.Dial("tcp", at.Host)
	if err != nil {
		t.Fatal(err)
	}
	sent := make(chan string, 1)
	go func() {
		defer server.Close()
		var text strings.Builder
		if client, err := listener.Accept(); err == nil {
			defer client.Close()
			client.SetDeadline(time.Now().Add(2 * time.Minute))
			go io.Copy(client, server)
			io.Copy(server, io.TeeReader(client, &text))
		}
		sent <- text.String()
	}()
	at.Host, at.RawQuery = listener.Addr().String(), "sslmode=require&sslnegotiation=direct"
	return at.String(), sent
}

func TestPlainPasswordIsSentOnlyOnRequestAndOverTLS(t *testing.T) {
	t.Parallel()
	dsn := database(t)
	for _, plain := range []bool{false, true} {
		logins := []migrations.Login{{Name: fmt.Sprint("plain_", plain), Group: "worker", Password: secret, PlainPassword: plain}}
		if _, err := migrations.ApplyRoles(t.Context(), dsn, logins); strings.Contains(fmt.Sprint(err), "needs TLS") != plain {
			t.Errorf("plain = %t without TLS: %v", plain, err)
		}
		encrypted, sent := overTLS(t, dsn)
		if _, err := migrations.ApplyRoles(t.Context(), encrypted, logins); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(<-sent, secret); got != plain {
			t.Errorf("plain = %t, password sent = %t", plain, got)
		}
		connect(t, as(t, dsn, logins[0].Name, secret))
	}
}

func TestIAMLoginReconnectsWithTheCurrentPassfile(t *testing.T) {
	t.Parallel()
	const name = "worker@project.iam"
	dsn, passfile := migrated(t), filepath.Join(t.TempDir(), "pgpass")
	issue := func(token string) {
		t.Helper()
		if _, err := migrations.ApplyRoles(t.Context(), dsn, []migrations.Login{{Name: name, Group: "worker", Password: token}}); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(passfile, []byte("*:*:*:*:"+strings.ReplaceAll(token, ":", `\:`)+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	issue("db:5432/?token=first")
	root := connect(t, dsn)
	at := root.Config()
	st, err := store.Open(t.Context(), store.Config{
		DSN: fmt.Sprintf("host=%s port=%d dbname=%s user=%s passfile=%s", at.Host, at.Port, at.Database, name, passfile),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	issue("db:5432/?token=second")
	mustExec(t, root, `SELECT pg_terminate_backend(pid, 20000) FROM pg_stat_activity WHERE usename = $1`, name)
	eventually(t, "the store reconnects", func() bool {
		_, err := st.Contract(t.Context())
		return err == nil
	})
}

func TestConcurrentCallsOfApplyRolesAllSucceed(t *testing.T) {
	t.Parallel()
	dsn := database(t)
	var calls sync.WaitGroup
	for range 4 {
		calls.Go(func() {
			if _, err := migrations.ApplyRoles(t.Context(), dsn, []migrations.Login{{Name: "concurrent", Group: "worker", Password: secret}}); err != nil {
				t.Error(err)
			}
		})
	}
	calls.Wait()
}
