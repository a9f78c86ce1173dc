//go:build release

package failover_test

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"

	"github.com/leasehold/leasehold/test/lab"
)

func TestEveryRoleReconnectsAfterPasswordAndCARotation(t *testing.T) {
	t.Parallel()
	s := newSiteOn(t, pgtest.NewPrivate(t, nil))
	w, dir := lab.NewWorld(t, s.db, &programs), t.TempDir()
	roles := []string{"worker", "dispatcher", "reconciler", "operator"}
	rotate := func(password string) {
		ca := wiretest.NewCA(t)
		pair := ca.Issue(t, "db", time.Now().Add(time.Hour))
		s.db.ServeTLS(t, pair.Cert, pair.Key)
		wiretest.Replace(t, filepath.Join(dir, "ca.crt"), ca.PEM)
		for _, role := range roles {
			u, err := url.Parse(s.db.DSN(role))
			if err != nil {
				t.Fatal(err)
			}
			u.User = url.UserPassword(u.User.Username(), password)
			u.RawQuery = "sslmode=verify-full&sslrootcert=" + url.QueryEscape(filepath.Join(dir, "ca.crt"))
			s.primary().SQL(fmt.Sprintf(`ALTER ROLE %s PASSWORD '%s'`, u.User.Username(), password))
			wiretest.Replace(t, filepath.Join(dir, role), []byte(u.String()))
		}
	}
	file := func(role string) string { return "database.roles." + role + ".dsn_file=" + filepath.Join(dir, role) }
	set := func(role string) lab.Option {
		key, value, _ := strings.Cut(file(role), "=")
		return lab.Set(key, value)
	}
	rotate("first")
	w.Start("worker", set("worker")).Ready()
	w.Start("dispatcher", set("dispatcher")).Ready()
	w.Start("reconciler", set("reconciler")).Ready()
	w.StartOther("leasehold", "console", "--listen", "127.0.0.1:0", "--set", file("operator"),
		"--set", "console.tokens=ci viewer "+strings.Repeat("0", 64))

	const sessions = ` FROM pg_stat_activity JOIN pg_stat_ssl USING (pid) WHERE ssl AND backend_start > $1::text::timestamptz`
	connected := func(since string) func() bool {
		return func() bool { return w.Number(`SELECT count(DISTINCT usename)`+sessions, since) == int64(len(roles)) }
	}
	w.Until("every role is connected", connected("epoch"))
	rotate("second")
	rotated := w.Text(`SELECT clock_timestamp()::text`)
	w.Number(`SELECT count(pg_terminate_backend(pid))`+sessions, "epoch")
	w.Until("every role has reconnected", connected(rotated))
}
