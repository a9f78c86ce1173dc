package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// small is a release of one program for this machine.
var small = target{runtime.GOOS, runtime.GOARCH, []string{"worker"}}

// copySources copies what a release is made of into a folder of its own.
func copySources(t *testing.T, to string) {
	t.Helper()
	root := filepath.Join("..", "..")
	for _, from := range append([]string{"go.mod", "go.sum", "cmd", "internal", "migrations", "pkg"}, papers...) {
		err := filepath.WalkDir(filepath.Join(root, from), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || strings.HasSuffix(path, "_test.go") {
				return err
			}
			name, err := filepath.Rel(root, path)
			if err != nil {
				return err
			}
			content, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			if err := os.MkdirAll(filepath.Dir(filepath.Join(to, name)), 0o755); err != nil {
				return err
			}
			return os.WriteFile(filepath.Join(to, name), content, 0o644)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// made is what a release wrote, by name.
func made(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if files[e.Name()], err = os.ReadFile(filepath.Join(dir, e.Name())); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// unpack checks each header of an archive, writes the program to a path, and returns
// the names below the archive's one folder.
func unpack(t *testing.T, archive []byte, program string) []string {
	t.Helper()
	unzipped, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		t.Fatal(err)
	}
	if unzipped.Name != "" || !unzipped.ModTime.IsZero() {
		t.Errorf("gzip's header has name %q, time %v", unzipped.Name, unzipped.ModTime)
	}
	var names []string
	for r := tar.NewReader(unzipped); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return names
		}
		if err != nil {
			t.Fatal(err)
		}
		_, name, _ := strings.Cut(h.Name, "/")
		names = append(names, name)
		mode := int64(0o644)
		if name == "worker" {
			mode = 0o755
		}
		if h.Uid != 0 || h.Gid != 0 || h.Uname != "" || h.Gname != "" || h.Mode != mode || h.ModTime.Unix() != 1765300000 {
			t.Errorf("%s: owner %d:%d (%s:%s), mode %o, time %v", name, h.Uid, h.Gid, h.Uname, h.Gname, h.Mode, h.ModTime)
		}
		if name != "worker" {
			continue
		}
		content, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(program, content, 0o755); err != nil {
			t.Fatal(err)
		}
	}
}

// compareBill holds a bill against what the go command reads in the program.
func compareBill(t *testing.T, text []byte, program string) {
	t.Helper()
	var bill cdx.BOM
	if err := cdx.NewBOMDecoder(bytes.NewReader(text), cdx.BOMFileFormatJSON).Decode(&bill); err != nil {
		t.Fatal(err)
	}
	var listed []string
	for _, c := range *bill.Components {
		if c.Type == cdx.ComponentTypeLibrary {
			listed = append(listed, c.Name+" "+c.Version)
		}
		if c.Name != "std" && c.Hashes == nil {
			t.Errorf("%s has no sum", c.Name)
		}
	}
	out, err := exec.CommandContext(t.Context(), "go", "version", "-m", program).Output()
	if err != nil {
		t.Fatal(err)
	}
	linked := []string{"std " + strings.TrimPrefix(runtime.Version(), "go")}
	for line := range strings.Lines(string(out)) {
		if f := strings.Fields(line); f[0] == "dep" {
			linked = append(linked, f[1]+" "+f[2])
		}
	}
	slices.Sort(listed)
	slices.Sort(linked)
	if len(linked) < 20 || !slices.Equal(listed, linked) {
		t.Errorf("the bill lists\n%s\nthe program holds\n%s", strings.Join(listed, "\n"), strings.Join(linked, "\n"))
	}
	sum, err := sumOf(program)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(text), sum) {
		t.Error("the bill is of another program: it does not name its sum")
	}
}

func TestAReleaseIsBuiltAsTheMakefileAndTheImagesAre(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]string{"Makefile": "$(VERSION)", "deploy/Dockerfile": "$VERSION"} {
		text, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(name)))
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"CGO_ENABLED=0", "go build -trimpath -buildvcs=false", linkFlags + version + `"`} {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s does not build with %s", name, want)
			}
		}
	}
}
