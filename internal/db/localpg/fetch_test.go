package localpg

import (
	"archive/zip"
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/exectest"
)

// installer writes a fake conda that fails halfway through its first installation.
func installer(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "conda")
	text := `#!/bin/sh
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin"
echo "$@" >>"$0.calls"
[ -e "$2/bin/postgres" ] && { echo "is not empty"; exit 1; }
touch "$2/bin/postgres"
[ "$(wc -l <"$0.calls")" -gt 1 ] || { echo "no space left"; exit 1; }
`
	exectest.WriteProgram(t, path, text)
	return path
}

func TestInstallRepeatsOnlyAnInterruptedInstallation(t *testing.T) {
	t.Parallel()
	program, dir := installer(t), filepath.Join(t.TempDir(), "conda-16")
	if _, err := installTo(t.Context(), dir, program, 16); err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Fatalf("the first time: %v", err)
	}
	for range 2 {
		if _, err := installTo(t.Context(), dir, program, 16); err != nil {
			t.Fatal(err)
		}
	}
	calls, err := os.ReadFile(program + ".calls")
	if err != nil {
		t.Fatal(err)
	}
	want := "--prefix " + dir + " --override-channels --channel conda-forge postgresql=16\n"
	if string(calls) != want+want {
		t.Errorf("asked for %q", calls)
	}
}

// binariesTXZ is a tar archive, compressed with xz, of bin/initdb and bin/postgres that print
// "(PostgreSQL) 16.9".
const binariesTXZ = "testdata/binaries.txz"

func TestTheLibraryDownloadsFromARepositoryOnce(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile(binariesTXZ)
	if err != nil {
		t.Fatal(err)
	}
	var jar bytes.Buffer
	packed := zip.NewWriter(&jar)
	entry, err := packed.Create("postgres-linux-x86_64.txz")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := entry.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := packed.Close(); err != nil {
		t.Fatal(err)
	}
	var jars []string
	repository := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, ".jar") {
			http.NotFound(w, r)
			return
		}
		jars = append(jars, r.URL.Path)
		w.Write(jar.Bytes())
	}))
	defer repository.Close()

	acct, err := serverAccount()
	if err != nil {
		t.Fatal(err)
	}
	cache, err := os.MkdirTemp("", "localpg-cache-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(cache)
	if err := os.Chmod(cache, 0o755); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		dir, err := fromRepository(t.Context(), cache, 16, repository.URL)
		if err != nil {
			t.Fatal(err)
		}
		found, err := inspect(t.Context(), acct, filepath.Join(dir, "bin"), 16)
		if err != nil || found.Version != "16.9" {
			t.Fatalf("found %+v, %v", found, err)
		}
	}
	if len(jars) != 1 {
		t.Errorf("downloaded %q", jars)
	}
	left, err := filepath.Glob(filepath.Join(cache, "download-*"))
	if err != nil || len(left) != 0 {
		t.Errorf("left behind: %q, %v", left, err)
	}
}

func TestACacheThatOthersCanWriteIsRefused(t *testing.T) {
	t.Parallel()
	acct, err := serverAccount()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), "cache")
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	if err := checkCache(t.Context(), acct, dir); err == nil || !strings.Contains(err.Error(), "not writable by others") {
		t.Errorf("got %v", err)
	}
}
