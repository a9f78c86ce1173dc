//go:build suite

package provision_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs lab.Programs

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

var roles = []string{"worker", "dispatcher", "reconciler"}

type fixture struct {
	*lab.World

	t                   *testing.T
	source, bin, config string
	cloud               *lab.Process
	cloudURL            string
	replicas            [6]*lab.Process // two of each role
}

// setup builds the example, and starts its fake with these flags and two replicas of each role.
func setup(t *testing.T, flags ...string) *fixture {
	t.Helper()
	return setupWith(t, func(config string) string { return config }, flags...)
}

// setupWith is setup with a change to the example's configuration.
func setupWith(t *testing.T, change func(config string) string, flags ...string) *fixture {
	t.Helper()
	f := &fixture{World: labtest.New(t, &programs), t: t, source: filepath.Join(programs.Root, "examples/provision"), bin: t.TempDir()}
	build := exec.CommandContext(f.Ctx, "go", "build", "-C", f.source, "-buildvcs=false", "-ldflags=-w", "-o", f.bin+"/", "./cmd/...")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	f.cloud = f.StartCommand("cloud", nil, filepath.Join(f.bin, "fakecloud"), append(flags, "-listen=127.0.0.1:0")...)
	f.cloudURL = "http://" + f.cloud.AwaitLog(`127\.0\.0\.1:\d+`)
	config, err := os.ReadFile(filepath.Join(f.source, "leasehold.yaml"))
	f.must(err)
	f.config = f.File(strings.ReplaceAll(change(string(config)), "http://127.0.0.1:8072", f.cloudURL))
	for i := range f.replicas {
		f.start(i)
	}
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) start(replica int) {
	role := roles[replica%len(roles)]
	environ := []string{"LEASEHOLD_DATABASE_DSN=" + f.DB.DSN(role), "LEASEHOLD_HTTP_LISTEN=127.0.0.1:0"}
	if role != "worker" {
		environ = append(environ, "HCLOUD_ENDPOINT="+f.cloudURL+"/v1", "HCLOUD_TOKEN=token-of-the-fake", "DNS_TOKEN=token-of-the-fake")
	}
	f.replicas[replica] = f.StartCommand(role, environ, filepath.Join(f.bin, "leasehold"), "process", role, "--config", f.config).Ready()
}

func (f *fixture) count(from string) int64 { return f.Number(`SELECT count(*) FROM ` + from) }
