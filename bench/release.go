package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// previousRelease is the commit that the built programs are compared with.
const previousRelease = "fe35c2b7"

// previousName is the manual's name for that release.
const previousName = "release 0.8"

const releasesFolder = "bin/bench-releases"

// extractScript puts the commit $2 into the folder $source, and keeps its Python code in $1/$2/source.
const extractScript = `
source=$(mktemp -d)
trap 'rm -rf "$source"' EXIT
git archive "$2" | tar -x -C "$source"
mkdir -p "$1/$2/source"
git archive "$2" bench/python clients/python/src examples/frameworks | tar -x -C "$1/$2/source"`

// buildScript builds the programs of the working tree into $1/current, and those of the commit $2 into $1/$2.
const buildScript = `
build() {
  go build -trimpath -buildvcs=false -o "$1/" ./cmd/leasehold ./cmd/dispatcher ./cmd/reconciler
  go build -trimpath -buildvcs=false -o "$1/worker" ./test/lab/soakworker
}
build "$1/current"
cp -r test/lab/soakworker "$source/test/lab/"
cd "$source"
build "$1/$2"`

func repositoryRoot(ctx context.Context) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/leasehold/leasehold").Output()
	if err != nil {
		return "", fmt.Errorf("find the repository (run the benchmark inside it): %w", err)
	}
	return string(bytes.TrimSpace(out)), nil
}

// sourceOf returns the folder with a release's Python code, given the repository's root.
func sourceOf(root, release string) string {
	if release == previousRelease {
		return filepath.Join(root, releasesFolder, release, "source")
	}
	return root
}

// buildReleases runs a script after extractScript, and returns its folder $1.
func buildReleases(ctx context.Context, script string) (string, error) {
	return buildInRepository(ctx, extractScript+script)
}

// buildInRepository runs a script in the repository's root, and returns its folder $1.
func buildInRepository(ctx context.Context, script string) (string, error) {
	root, err := repositoryRoot(ctx)
	if err != nil {
		return "", err
	}
	dir := filepath.Join(root, releasesFolder)
	build := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", script, "build", dir, previousRelease)
	build.Dir, build.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the programs (in a shallow clone, run git fetch --unshallow): %w: %s", err, tail(out))
	}
	return dir, nil
}

// measures maps the names of figures to their values in one repetition.
type measures map[string]float64

// withPrograms completes an experiment on the built programs. Each repetition has a new fleet.
// The previous release is measured too if it is the baseline.
func withPrograms(e experiment, measure func(context.Context, *fleet) (measures, error)) experiment {
	e.Programs = true
	e.Run = func(ctx context.Context, b *bench, r *recorder) error {
		sides := []side{b.programSide("current", e.Configure, measure), {}}
		if r.exp.Figures[0].Baseline != "" {
			sides[1] = b.programSide(previousRelease, e.Configure, measure)
		}
		got, err := b.compare(ctx, sides...)
		if err != nil {
			return err
		}
		for _, f := range r.exp.Figures {
			r.ratio(f.Name, got[0].extra(f.Name), got[1].extra(f.Name))
		}
		return nil
	}
	return e
}

// programSide measures a new fleet of a release in each repetition.
func (b *bench) programSide(release string, more moreSettings, measure func(context.Context, *fleet) (measures, error)) side {
	return side{release, func(ctx context.Context) (sample, error) {
		if b.releasesErr != nil {
			return sample{}, b.releasesErr
		}
		f := &fleet{opts: b.opts, release: release, bin: filepath.Join(b.releases, release)}
		defer f.close()
		if err := f.open(ctx, b.server, more); err != nil {
			return sample{}, err
		}
		values, err := measure(ctx, f)
		return sample{Extra: values}, err
	}}
}
