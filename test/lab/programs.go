package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"sync"
	"syscall"
)

// Programs builds programs of this module, each when it is first asked for. They
// have the race detector if the asking program has it and they are not Fast.
type Programs struct {
	// Dir is where the programs go; Root is the module's folder. By default all test
	// packages share a folder below bin, where `go build` links only what is out of date.
	Dir, Root string
	// Extra names more programs by the folder of their package below Root, such
	// as "./test/acceptance/internal/scripted". It may lie in a module of its own.
	Extra []string
	// Fast builds them as they are deployed: the race detector makes them ten
	// times slower.
	Fast bool

	mu   sync.Mutex // guards done, and lets one build go on at a time
	done map[string]error
}

// stock is built together, since nearly everybody needs all three.
var stock = [...]string{"worker", "dispatcher", "reconciler"}

// Path returns the path of a program by the last element of its package's path:
// worker, dispatcher, reconciler, leasehold, or one of Extra.
func (p *Programs) Path(ctx context.Context, name string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	err, known := p.done[name]
	if !known {
		err = p.build(ctx, name)
	}
	if err != nil {
		return "", err
	}
	return filepath.Abs(filepath.Join(p.dir(), name))
}

func (p *Programs) build(ctx context.Context, name string) error {
	names, folders := []string{name}, []string{"./cmd/" + name}
	for _, s := range stock {
		if name == s {
			names, folders = stock[:], nil
			for _, s := range stock {
				folders = append(folders, "./cmd/"+s)
			}
		}
	}
	dir := p.Root
	for _, folder := range p.Extra {
		if path.Base(folder) == name {
			dir = filepath.Join(p.Root, folder) // its module may be another
			folders = []string{"."}
		}
	}
	// Linking is most of it, and debug information is most of linking.
	to, err := filepath.Abs(p.dir())
	if err != nil {
		return err
	}
	lock, err := lockDir(to)
	if err != nil {
		return err
	}
	defer lock.Close()
	to += string(filepath.Separator)
	if len(names) == 1 {
		to += name // a module's own name may be another
	}
	args := []string{"build", "-buildvcs=false", "-ldflags=-w", "-o", to}
	if raceDetector && !p.Fast {
		args = append(args, "-race")
	}
	cmd := exec.CommandContext(ctx, "go", append(args, folders...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("build %v: %w\n%s", names, err, out)
	}
	for _, n := range names {
		p.note(n, err)
	}
	return err
}

func (p *Programs) note(name string, err error) {
	if p.done == nil {
		p.done = map[string]error{}
	}
	p.done[name] = err
}

func (p *Programs) dir() string {
	switch {
	case p.Dir != "":
		return p.Dir
	case raceDetector && !p.Fast:
		return filepath.Join(p.Root, "bin", "test-race")
	}
	return filepath.Join(p.Root, "bin", "test")
}

// lockDir creates dir and keeps other test binaries from building into it, until the
// returned file is closed.
func lockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), lock.Close())
	}
	return lock, nil
}

// Folder builds the named programs and returns their folder.
func (p *Programs) Folder(t T, names ...string) string {
	t.Helper()
	for _, name := range names {
		if _, err := p.Path(t.Context(), name); err != nil {
			t.Fatal(err)
		}
	}
	dir, err := filepath.Abs(p.dir())
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
