//go:build full

package deploy_test

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// The programs themselves say whether they take what the manifests give them: their
// arguments, their variables, and the file with every tool in it. The database is not
// there, so whatever is right gets as far as that.
func TestEveryProgramTakesItsArgumentsVariablesAndFiles(t *testing.T) {
	t.Parallel()
	bin := build(t)
	var tried sync.Map // what has been started with the same, in another manifest
	eachManifest(t, func(t *testing.T, m *manifest) {
		for _, w := range m.workloads() {
			if !w.ours() {
				continue
			}
			for _, c := range w.containers() {
				same := fmt.Sprint(c.Args, c.Env, repository(c.Image))
				for _, mount := range c.VolumeMounts {
					same += fmt.Sprint(files(m, w, mount))
				}
				if _, again := tried.LoadOrStore(same, true); again {
					continue
				}
				environ, args, err := laidOut(t, m, w, c)
				if err != nil {
					t.Fatal(err)
				}
				program, want := repository(c.Image), 0
				switch {
				case program != "leasehold":
					program, args = strings.TrimPrefix(program, "leasehold-"), append(args, "--check")
				default:
					want = 1 // no connection; 2 would be a wrong argument or variable
				}
				for i, a := range args {
					args[i] = strings.Replace(a, "20m", "1ms", 1) // how long to wait
				}
				cmd := exec.CommandContext(t.Context(), filepath.Join(bin, program), args...)
				cmd.Env, cmd.Dir = append(environ, "HOME="+t.TempDir()), t.TempDir()
				out, err := cmd.CombinedOutput()
				code := 0
				var exit *exec.ExitError
				if errors.As(err, &exit) {
					code = exit.ExitCode()
				} else if err != nil {
					t.Fatal(err)
				}
				if code != want {
					t.Errorf("%s: %s %v ends with %d, want %d\n%s", w.name, program, args, code, want, out)
				}
			}
		}
	})
}
