//go:build full

package docs_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

func TestApplicationGuideRunsAsWritten(t *testing.T) {
	t.Parallel()
	// The shared folder of test programs can have one named node, so it must not be on PATH.
	bin := t.TempDir()
	if err := os.Symlink(filepath.Join(programs.Folder(t, "leasehold"), "leasehold"), filepath.Join(bin, "leasehold")); err != nil {
		t.Fatal(err)
	}
	environ := append(userEnviron(t), "PATH="+bin+":"+os.Getenv("PATH"), "npm_config_audit=false")
	const lastHeading = "\n## HTTP\n"
	const checkRole = "\n```sh\ncurl -s -H \"Authorization: Bearer $TOKEN\" $SERVER/api/v1/me | grep 'submitter.*cancel_own'\n```\n"
	before, after, _ := strings.Cut(doctest.Read(t, "../../docs/guides/applications.md"), lastHeading)
	doctest.Run(t, strings.ReplaceAll(before+checkRole+after, "127.0.0.1:8088", freeAddress(t)), environ)
}
