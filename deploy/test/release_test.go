//go:build release

package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// smallRepository commits the release scripts with programs that only print their version.
// Compiling the real programs for four platforms would take many minutes.
const smallRepository = `
mkdir -p .ci clients/python internal/app cmd/{dispatcher,leasehold,reconciler,worker}
cp "$ROOT"/{.gitignore,.goreleaser.yaml,LICENSE,README.md,SECURITY.md,config.example.yaml} .
cp "$ROOT"/.ci/{release,venv,wheel,with}.sh .ci
cp -R "$ROOT"/clients/python/{src,pyproject.toml,requirements-wheel.txt} clients/python
printf 'module github.com/leasehold/leasehold\ngo 1.27\ntoolchain go1.27.0\n' >go.mod
echo 'package app; var Version string' >internal/app/app.go
for dir in cmd/*; do
	echo 'package main; import "github.com/leasehold/leasehold/internal/app"; func main() { println(app.Version) }' >"$dir/main.go"
done
git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test
`

func bash(t *testing.T, dir, script string) (string, error) {
	t.Helper()
	root, err := filepath.Abs(rootDir)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "--norc", "-ec", script)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "ROOT="+root, "VERSION=v9.8.7", "ANYWAY=", "GOTOOLCHAIN=local", "LC_ALL=C", "SOURCE_DATE_EPOCH=1765300000")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestReleaseIsReproducible(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir()}
	for i, umask := range []string{"022", "077"} {
		if out, err := bash(t, dirs[i], "umask "+umask+smallRepository+".ci/release.sh"); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	got, err := bash(t, filepath.Join(dirs[0], "dist"), `diff -r . "`+dirs[1]+`/dist"
sha256sum --check --strict SHA256SUMS | grep -c OK; ls | wc -l
tar -tf leasehold_v9.8.7_darwin_arm64.tar.gz | cut -d/ -f2 | sort
name=leasehold_v9.8.7_linux_`+runtime.GOARCH+`
tar -xf $name.tar.gz; ls $name; $name/worker
grep -o -m1 pkg:golang/stdlib $name.cdx.json
python3 -m venv venv; venv/bin/pip install -qq --no-index --no-deps --find-links . leasehold==9.8.7; venv/bin/leasehold`)
	want := `12 13
		LICENSE README.md SECURITY.md config.example.yaml leasehold
		LICENSE README.md SECURITY.md config.example.yaml dispatcher leasehold reconciler worker v9.8.7
		pkg:golang/stdlib v9.8.7`
	if err != nil || oneLine(got) != oneLine(want) {
		t.Errorf("%v: got\n%s\nwant\n%s", err, got, want)
	}
}

func TestReleaseRejectsUnpublishableTree(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"go mod edit -toolchain go1.99.1; .ci/release.sh": "go.mod asks for go1.99.1\nthe tree has changes:\n M go.mod",
		"VERSION='v1 -X main.x=y' .ci/release.sh":         "is not like v1.2.3",
	} {
		if out, err := bash(t, t.TempDir(), smallRepository+script); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v, want %q in\n%s", script, err, want, out)
		}
	}
}
