//go:build release

package docs_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

func TestProductionPageServesTheQuickStartsAppFromTheWheel(t *testing.T) {
	t.Parallel()
	var files strings.Builder
	for _, block := range doctest.Fence.FindAllStringSubmatch(doctest.Read(t, pythonQuickStart), -1) {
		if block[2] != "" {
			files.WriteString(block[0] + "\n")
		}
	}
	const (
		// Another user runs this interpreter, and cannot follow a link through root's home folder.
		python = `"$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable))')"`
		venv   = "```sh\ncd \"$FOLDER\"; umask 0; " + python + " -m venv venv; . venv/bin/activate\n```\n"
		checks = "```sh\ntest \"$(grep -c inv-8 charges.log)\" = 1\nleasehold serve drop-logins\n" +
			"psql \"$DSN\" -c 'GRANT CONNECT ON DATABASE shop TO PUBLIC'\nleasehold serve exec doctor\n```\n"
	)
	console := wiretest.ReserveAddress(t)
	start := strings.ReplaceAll(doctest.Section(t, productionPage, "Start"), "127.0.0.1:8088", console)
	deploy := doctest.Section(t, productionPage, "Deploy and upgrade")
	folder := lab.SharedDir(t)
	environ := managedEnviron(t, labtest.NewManaged(t, labtest.ManagedOptions{}))
	if os.Geteuid() == 0 {
		start = strings.Replace(start, "leasehold serve &", "chmod a+rwx .; TMPDIR=$PWD setpriv --reuid 65532 --regid 65532 --clear-groups leasehold serve &", 1)
	}
	out := doctest.Run(t, createShop(t)+venv+buildWheel+files.String()+start+deploy+checks, append(environ,
		"PROGRAM="+filepath.Join(programs.Folder(t, "leasehold"), "leasehold"), "PIP_COMPILE=false", "FOLDER="+folder,
		"LEASEHOLD_CONSOLE_LISTEN="+console, "LEASEHOLD_HTTP_LISTEN=127.0.0.1:0"))
	for _, item := range []string{"PUBLIC", "console.public_url", "console.users", "console.tokens", "notify", "retention.rules"} {
		if !strings.Contains(out, item+"\tproduction-checklist") {
			t.Errorf("doctor does not report %s", item)
		}
	}
}
