//go:build compat

package compat_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/devdb"
	"github.com/leasehold/leasehold/test/lab"
)

// devArchive has the folder of a release's `leasehold dev`, without its logs and PostgreSQL's data directory.
const devArchive = "dev.tar.gz"

// withDev runs `dev` in dir while use runs. cli runs a command that must succeed.
func withDev(t *testing.T, dir string, use func(cli func(args ...string) string)) {
	t.Helper()
	w := lab.NewWorld(t, pgtest.New(t), current)
	dev := w.StartOther("shop", "dev", "--dir", dir)
	dev.AwaitLog("Ctrl-C")
	use(func(args ...string) string {
		t.Helper()
		return current.Run(t, dir, []string{"LEASEHOLD_CONFIG=" + filepath.Join(dir, "leasehold.yaml")}, "shop", args...).Must(t)
	})
	stop(t, dev)
}

func makeDevFolder(t *testing.T, archive string) {
	t.Helper()
	dir := lab.SharedDir(t)
	withDev(t, dir, func(cli func(...string) string) { cli("task", "list") })
	for _, path := range slices.Concat(glob(t, dir, "*.log"), glob(t, dir, "postgres/*.log"), glob(t, dir, "postgres/data")) {
		check(t, os.RemoveAll(path))
	}
	pack(t, dir, archive)
}

func TestDevFolderOpens(t *testing.T) {
	t.Parallel()
	forEachFixture(t, testDevFolderOpens)
}

// A data directory is large and fits only one version of PostgreSQL, so the test builds one from the release's dump.
func testDevFolderOpens(t *testing.T, fixture string) {
	dir, site := lab.SharedDir(t), t.TempDir()
	unpack(t, filepath.Join(fixture, devArchive), dir)
	unpack(t, filepath.Join(fixture, "work.tar.gz"), site)
	db := startDatabase(t, filepath.Join(dir, "postgres"))
	db.load(filepath.Join(site, dumpFile))
	db.createLogins(devdb.LoginPrefix)
	check(t, db.cluster.Stop(t.Context()))

	task := filepath.Join(site, "task.yaml")
	writeFile(t, task, `{task_id: in-dev, workflow: continued, input: {Balance: 4711}}`)
	withDev(t, dir, func(cli func(...string) string) {
		if shown := cli("task", "show", "finished"); !strings.Contains(shown, "succeeded") {
			t.Errorf("the release's task is shown as:\n%s", shown)
		}
		if result := cli("task", "create", "-f", task, "--wait"); !strings.Contains(result, "4711") {
			t.Errorf("a new task returned %s", result)
		}
	})
}
