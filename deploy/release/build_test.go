//go:build full

package main

import (
	"bytes"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// The compiler's work is in the go command's cache the second time: what is shown
// is that nothing of the folder, the time or the machine's user gets into the
// program, or else the cache would not have served it, and into what is packed.
func TestTheSameSourcesGiveTheSameBytesInAnyFolder(t *testing.T) {
	t.Parallel()
	var first map[string][]byte
	var out string
	for _, folder := range []string{"one", "another folder/of another depth"} {
		root := filepath.Join(t.TempDir(), folder)
		copySources(t, root)
		out = filepath.Join(t.TempDir(), "dist")
		r := release{root: root, out: out, version: "v9.8.7-test", date: time.Unix(1765300000, 0).UTC()}
		if err := r.make(t.Context(), small); err != nil {
			t.Fatal(err)
		}
		if err := r.sum(); err != nil {
			t.Fatal(err)
		}
		files := made(t, out)
		if first == nil {
			first = files
			continue
		}
		if len(files) != 3 || !slices.Equal(slices.Sorted(maps.Keys(files)), slices.Sorted(maps.Keys(first))) {
			t.Fatalf("made %v and %v", slices.Sorted(maps.Keys(first)), slices.Sorted(maps.Keys(files)))
		}
		for name, content := range files {
			if !bytes.Equal(content, first[name]) {
				t.Errorf("%s has other bytes when it is made in another folder", name)
			}
		}
	}

	t.Run("the sums are those of the files", func(t *testing.T) {
		check := exec.CommandContext(t.Context(), "sha256sum", "--check", "--strict", sumsName)
		check.Dir = out
		text, err := check.CombinedOutput()
		if err != nil || strings.Count(string(text), ": OK") != 2 {
			t.Errorf("sha256sum: %v\n%s", err, text)
		}
	})
	name := "leasehold_v9.8.7-test_" + runtime.GOOS + "_" + runtime.GOARCH
	program := filepath.Join(t.TempDir(), "worker")
	t.Run("the archive names neither builder nor time", func(t *testing.T) {
		names := unpack(t, first[name+".tar.gz"], program)
		want := []string{"LICENSE", "README.md", "SECURITY.md", "config.example.yaml", "worker"}
		if !slices.Equal(names, want) {
			t.Errorf("the archive holds %v, want %v", names, want)
		}
	})
	t.Run("the bill lists what the program is made of", func(t *testing.T) {
		compareBill(t, first[name+".cdx.json"], program)
	})
	t.Run("the program knows its version", func(t *testing.T) {
		text, err := exec.CommandContext(t.Context(), program, "--version").CombinedOutput()
		if err != nil || !strings.Contains(string(text), "v9.8.7-test") {
			t.Errorf("worker --version: %v, %q", err, text)
		}
	})
}

func TestWhatIsNotFitToPublishIsRefusedWithEveryReason(t *testing.T) {
	t.Setenv("GOTOOLCHAIN", "local")
	dir := t.TempDir()
	mod := "module example.com/m\n\ngo 1.26\n\ntoolchain go1.99.1\n"
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte(mod), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "git", "init", "-q", dir).CombinedOutput(); err != nil {
		t.Fatalf("git init: %v\n%s", err, out)
	}
	err := run(t.Context(), []string{"-root", dir, "-out", filepath.Join(dir, "dist"), "-version", "v1.2.3"}, io.Discard)
	for _, want := range []string{"go.mod asks for go1.99.1", "the tree has changes:\n?? go.mod"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	for _, version := range []string{"", "v1 -X main.x=y", "../v1", "'"} {
		if err := run(t.Context(), []string{"-root", dir, "-version", version}, io.Discard); err == nil || !strings.Contains(err.Error(), "is not like v1.2.3") {
			t.Errorf("version %q: %v", version, err)
		}
	}
}
