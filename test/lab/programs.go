package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/leasehold/leasehold/internal/testutil/exectest"
)

// Programs builds the programs of this module on first use. They are built with the race detector
// if the caller was, unless Fast is set.
type Programs struct {
	// Dir is where the programs go; Root is the module's folder. By default all test
	// packages share a folder below bin, where `go build` links only what is out of date.
	Dir, Root string
	// Extra names more programs by the folder of their package below Root, such
	// as "./test/acceptance/internal/scripted". It may lie in a module of its own.
	Extra []string
	// Fast disables the race detector, which makes the programs ten times slower.
	Fast bool
	// Prebuilt means that Dir already has the programs.
	Prebuilt bool
	// BuildEnviron has more variables for the go command.
	BuildEnviron []string

	mu   sync.Mutex // guards done, and serializes builds
	done map[string]error
}

// stock lists the three roles. They are built together, because most tests need all of them.
var stock = [...]string{"worker", "dispatcher", "reconciler"}

func stockFolders() (folders []string) {
	for _, name := range stock {
		folders = append(folders, "./cmd/"+name)
	}
	return folders
}

// Path returns the path of a program by the last element of its package's path:
// worker, dispatcher, reconciler, leasehold, or one of Extra.
func (p *Programs) Path(ctx context.Context, name string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	err, known := p.done[name]
	if p.Prebuilt {
		_, err = os.Stat(filepath.Join(p.Dir, name))
	} else if !known {
		err = p.build(ctx, name)
	}
	if err != nil {
		return "", err
	}
	return filepath.Abs(filepath.Join(p.dir(), name))
}

func (p *Programs) build(ctx context.Context, name string) error {
	names, folders := []string{name}, []string{"./cmd/" + name}
	if slices.Contains(stock[:], name) {
		names, folders = stock[:], stockFolders()
	}
	dir := p.Root
	for _, folder := range p.Extra {
		if path.Base(folder) == name {
			dir = filepath.Join(p.Root, folder) // the folder may be in another module
			folders = []string{"."}
		}
	}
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
		to += name // the default name would come from the module path
	}
	// Linking dominates the build, and debug information dominates linking.
	_, err = goCommand(ctx, dir, p.BuildEnviron, exectest.HasRaceDetector() && !p.Fast, "build", append([]string{"-ldflags=-w", "-o", to}, folders...)...)
	if err != nil {
		err = fmt.Errorf("build %v: %w", names, err)
	}
	for _, n := range names {
		p.note(n, err)
	}
	return err
}

// goCommand runs go build or go list in dir, and returns its output. It uses the compiler
// settings of the Makefile, so that it finds the packages in the build cache.
func goCommand(ctx context.Context, dir string, environ []string, race bool, verb string, args ...string) (string, error) {
	flags, cgo := []string{verb, "-trimpath", "-buildvcs=false"}, "CGO_ENABLED=0"
	if race {
		flags, cgo = append(flags, "-race"), "CGO_ENABLED=1"
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "go", append(flags, args...)...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = slices.Concat(cmd.Environ(), []string{cgo}, environ)
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", verb, err, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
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
	case exectest.HasRaceDetector() && !p.Fast:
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

// ModuleRoot returns the nearest enclosing folder that has a go.mod.
func ModuleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		above := filepath.Dir(dir)
		if above == dir {
			return "", errors.New("find the module: the working directory is not in a checkout")
		}
		dir = above
	}
}
