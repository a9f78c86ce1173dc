//go:build compat

package compat_test

import (
	"encoding/json"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Each release has a folder in fixturesFolder. In it, NAME.yaml has the scenarios of one database, and NAME.tar.gz has the
// site's folder as the release left it. nextFolder has the scenarios for the next release.
const fixturesFolder, nextFolder = "testdata/releases", "testdata/next"

// These files are added to a site's folder when it is stored.
const dumpFile, historyFile = "dump.sql", "history.json"

// history is what a site knows outside its database and its folder.
type history struct {
	// Runs has the first run of each task that a step has created.
	Runs map[string]string
	// Effects has the effects at the service.
	Effects []effect
}

var newRelease = flag.String("fixture", "", "make the fixture of this release, such as 0.10, with the working tree")

// TestMakeFixture is no check. It runs only for `make compat FIXTURE=VERSION`.
func TestMakeFixture(t *testing.T) {
	if *newRelease == "" {
		t.Skip("needs -fixture") //nolint:forbidigo // this is a generator, and no check
	}
	fixture, made := filepath.Join(fixturesFolder, *newRelease), t.TempDir()
	if exists(fixture) {
		t.Fatalf("%s exists, and a release's fixture is made only once", fixture)
	}
	check(t, os.CopyFS(made, os.DirFS(nextFolder)))
	t.Cleanup(func() {
		if !t.Failed() {
			check(t, os.CopyFS(fixture, os.DirFS(made)))
		}
	})
	t.Run("dev", func(t *testing.T) {
		t.Parallel()
		makeDevFolder(t, filepath.Join(made, devArchive))
	})
	forEachFile(t, made, func(t *testing.T, file string) {
		t.Helper()
		scenarios, dir := readScenarios(t, file), t.TempDir()
		current.Run(t, dir, nil, "shop", "keys", "new", "--dir", dir).Must(t)
		s := openSite(t, startDatabase(t, ""), dir, scenarios, history{Runs: map[string]string{}})
		s.start(roles...)
		for _, c := range scenarios {
			s.play(c.Name, c.Before)
		}
		s.stop()
		for _, c := range scenarios {
			s.play(c.Name, c.Offline)
		}
		past, err := json.MarshalIndent(history{s.runs, s.service.ledger()}, "", "  ")
		check(t, err)
		writeFile(t, filepath.Join(dir, historyFile), string(past))
		writeFile(t, filepath.Join(dir, dumpFile), s.db.dump())
		pack(t, dir, archiveOf(file))
	})
}

// forEachFile runs a parallel subtest for each file of scenarios in a folder.
func forEachFile(t *testing.T, folder string, test func(t *testing.T, file string)) {
	t.Helper()
	for _, file := range glob(t, folder, "*.yaml") {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".yaml"), func(t *testing.T) {
			t.Parallel()
			test(t, file)
		})
	}
}

// glob returns the paths in a folder that match a pattern. There must be some.
func glob(t *testing.T, folder, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(folder, pattern))
	if len(paths) == 0 {
		t.Fatalf("%s has no %s (%v)", folder, pattern, err)
	}
	return paths
}

func archiveOf(scenarios string) string { return strings.TrimSuffix(scenarios, ".yaml") + ".tar.gz" }

// pack stores a folder whose files name no folder of this machine.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	machinePath := regexp.MustCompile(`.{0,100}(` + regexp.QuoteMeta(os.TempDir()) + `|` + regexp.QuoteMeta(current.Root) + `)/.{0,100}`)
	check(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		if found := machinePath.FindAllString(readFile(t, path), 5); found != nil {
			t.Errorf("%s has paths of this machine: %q", entry.Name(), found)
		}
		return nil
	}))
	output(t, "", "tar", "--create", "--use-compress-program", "gzip -9n", "--numeric-owner", "--file", archive, "--directory", dir, ".")
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	output(t, "", "tar", "--extract", "--gzip", "--no-same-owner", "--file", archive, "--directory", dir)
}
