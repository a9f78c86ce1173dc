package lab

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// WallClock is the wall clock of some processes, which a test can set.
//
// A container cannot set its clock, a time namespace shifts only monotonic clocks, and Go bypasses
// preloaded libraries by reading the time from the vDSO. So the programs are linked with a patched
// package time, whose Now adds an offset from a memory-mapped file. The monotonic clock, timers and
// deadlines are unaffected, as when a machine's clock is set.
type WallClock struct {
	t    T
	file *os.File
}

// wallClockVariable names the file for a program with an adjustable clock.
const wallClockVariable = "LAB_WALL_CLOCK"

// NewWallClock returns a clock that is set to the real time.
func NewWallClock(w *World) *WallClock {
	w.T.Helper()
	file, err := os.CreateTemp(w.dir, "wall-clock-")
	if err != nil {
		w.T.Fatal(err)
	}
	w.T.Cleanup(func() { _ = file.Close() }) // writes are unbuffered
	c := &WallClock{t: w.T, file: file}
	c.Ahead(0)
	return c
}

// Ahead sets the clock to the real time plus d, truncated to seconds. d may be negative.
func (c *WallClock) Ahead(d time.Duration) {
	c.t.Helper()
	b := binary.NativeEndian.AppendUint64(nil, uint64(int64(d/time.Second)))
	if _, err := c.file.WriteAt(b, 0); err != nil {
		c.t.Fatal(err)
	}
}

// WithClock makes a process use c as its wall clock.
func WithClock(c *WallClock) Option {
	return func(o *startOptions) {
		o.clock = true
		o.env = append(o.env, wallClockVariable+"="+c.file.Name())
	}
}

// clockDir is the subfolder of Programs.Dir for programs with an adjustable clock.
const clockDir = "adjustable-clock"

// adjustable returns the path of a program with an adjustable clock.
func (p *Programs) adjustable(ctx context.Context, name string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	dir, err := filepath.Abs(filepath.Join(p.dir(), clockDir))
	if err != nil {
		return "", err
	}
	err, known := p.done[clockDir]
	if !known {
		err = p.buildAdjustable(ctx, dir)
		p.note(clockDir, err)
	}
	return filepath.Join(dir, name), err
}

// buildAdjustable links the programs with a package time that gets the clock from package main.
// Building them with the patched package would compile all its dependents again. The patch
// leaves the export data of time unchanged, so the cached packages fit; the linker checks that.
func (p *Programs) buildAdjustable(ctx context.Context, dir string) error {
	lock, err := lockDir(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	patched, err := compilePatchedTime(ctx, dir)
	if err != nil {
		return err
	}
	// No race detector: the programs without an adjustable clock have it.
	folders := slices.Concat(stockFolders(), p.Extra)
	const line = `{{if and .Export (ne .ImportPath "time")}}packagefile {{.ImportPath}}={{.Export}}{{end}}`
	packages, err := goCommand(ctx, p.Root, nil, false, "list", append([]string{"-deps", "-export", "-f", line}, folders...)...)
	if err != nil {
		return err
	}
	// The name has the hash of the patched package, so that the go command links again when it changes.
	importcfg := filepath.Join(dir, filepath.Base(patched)+".importcfg")
	if err := os.WriteFile(importcfg, []byte(packages+"\npackagefile time="+patched+"\n"), 0o600); err != nil {
		return err
	}
	files := map[string]string{}
	for _, folder := range folders {
		files[filepath.Join(folder, "adjusted_now.go")] = adjustedNow
	}
	overlay, err := writeOverlay(filepath.Join(dir, "main"), files)
	if err != nil {
		return err
	}
	args := []string{"-overlay", overlay, "-ldflags=-w -importcfg '" + importcfg + "'", "-o", dir + string(filepath.Separator)}
	_, err = goCommand(ctx, p.Root, nil, false, "build", append(args, folders...)...)
	return err
}

// compilePatchedTime returns the archive of a package time whose Now calls main.adjustedNow.
func compilePatchedTime(ctx context.Context, dir string) (string, error) {
	source, err := goCommand(ctx, dir, nil, false, "list", "-f", "{{.Dir}}/time.go", "time")
	if err != nil {
		return "", err
	}
	text, err := os.ReadFile(source)
	if err != nil {
		return "", err
	}
	const directive = "//go:linkname runtimeNow"
	before, after, found := strings.Cut(string(text), directive+"\n")
	if !found {
		return "", fmt.Errorf("%s of this Go version has no line %q", source, directive)
	}
	overlay, err := writeOverlay(filepath.Join(dir, "time"), map[string]string{source: before + directive + " main.adjustedNow\n" + after})
	if err != nil {
		return "", err
	}
	return goCommand(ctx, dir, nil, false, "list", "-overlay", overlay, "-export", "-f", "{{.Export}}", "time")
}

// writeOverlay returns a file for the go command's -overlay flag that gives each path its
// content. The names of all files that it writes begin with prefix.
func writeOverlay(prefix string, files map[string]string) (string, error) {
	replace := map[string]string{}
	for path, content := range files {
		replace[path] = fmt.Sprintf("%s-%d.overlay", prefix, len(replace))
		if err := os.WriteFile(replace[path], []byte(content), 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	return prefix + ".json", os.WriteFile(prefix+".json", overlay, 0o600)
}

// adjustedNow is a file that is added to package main. Other packages read the time before
// main is initialized, so it maps the clock's file on first use.
const adjustedNow = `package main

import (
	"sync"
	"syscall"
	"unsafe"
)

var clockOffset struct {
	once    sync.Once
	seconds *int64
}

//go:linkname trueNow time.now
func trueNow() (sec int64, nsec int32, mono int64)

func adjustedNow() (sec int64, nsec int32, mono int64) {
	clockOffset.once.Do(mapClockOffset)
	sec, nsec, mono = trueNow()
	return sec + *clockOffset.seconds, nsec, mono
}

func mapClockOffset() {
	name, _ := syscall.Getenv("` + wallClockVariable + `")
	fd, err := syscall.Open(name, syscall.O_RDONLY, 0)
	if err != nil {
		panic(err.Error())
	}
	b, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(err.Error())
	}
	clockOffset.seconds = (*int64)(unsafe.Pointer(&b[0]))
}
`
