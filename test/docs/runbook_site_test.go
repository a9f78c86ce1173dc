//go:build ci

package docs_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/test/lab"
)

// site is an installation on which a runbook is run. It has a primary with running processes, a
// second server, and the site-specific commands that runbooks call.
type site struct {
	t       *testing.T
	w       *lab.World
	db      *pgtest.DB
	second  string // the second server's address, host:port
	bin     string // folder of the site-specific commands
	witness string
	environ []string
	f       *lab.Tool

	processes []*lab.Process
}

func (r *site) start() {
	r.processes = []*lab.Process{r.w.Start("reconciler").Ready(), r.w.Start("worker"), r.w.Start("dispatcher")}
}

// DSN implements lab.Database. It selects whichever of the two servers is writable.
func (r *site) DSN(role string) string {
	u, err := url.Parse(r.db.DSN(role))
	if err != nil {
		panic(err)
	}
	return fmt.Sprintf("postgres://%s@%s,%s%s?sslmode=disable&target_session_attrs=read-write&connect_timeout=2",
		u.User, u.Host, r.second, u.Path)
}

func (r *site) run(markdown string) string {
	r.t.Helper()
	return doctest.Run(r.t, markdown, append([]string{"HOME=" + r.t.TempDir(), "USER=runbook", "LC_ALL=C"}, r.environ...))
}
