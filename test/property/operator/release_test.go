//go:build suite

package operator_test

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

const packageDir = "test/property/operator"

var programs = &lab.Programs{Extra: []string{"./" + packageDir + "/internal/node"}, Fast: true}

// release is the build under test.
type release struct {
	programs *lab.Programs
	// appliesAudit selects the current runbook. Earlier releases cannot acknowledge without sending,
	// apply an audit or resolve a held call.
	appliesAudit bool
	hasEditions  bool
	// recovers is set if it has "failover recover" and its questions.
	recovers bool
	// datesSignals is set if it has "run signal --accepted-at".
	datesSignals bool
	// previewsCancel is set if it has "task cancel --dry-run" and "--keep-effects".
	previewsCancel bool
}

var buildRelease = sync.OnceValues(func() (release, error) {
	source := os.Getenv(lab.SourceVariable)
	if source == "" {
		return release{programs, true, true, true, true, true}, nil
	}
	built, err := programs.BuildIn(context.Background(), source, packageDir+"/internal", programs.Extra...)
	if err != nil {
		return release{}, err
	}
	node := filepath.Join(built.Dir, "node")
	help, err := exec.Command(node, "failover", "audit", "--help").Output()
	if err != nil {
		return release{}, err
	}
	commands, err := exec.Command(node, "failover", "--help").Output()
	if err != nil {
		return release{}, err
	}
	signal, err := exec.Command(node, "run", "signal", "--help").Output()
	if err != nil {
		return release{}, err
	}
	cancel, err := exec.Command(node, "task", "cancel", "--help").Output()
	if err != nil {
		return release{}, err
	}
	keys, err := exec.Command(node, "config", "print").Output()
	return release{
		built, bytes.Contains(help, []byte("--apply")), bytes.Contains(keys, []byte("edition")),
		bytes.Contains(commands, []byte("questions")), bytes.Contains(signal, []byte("--accepted-at")), bytes.Contains(cancel, []byte("--keep-effects")),
	}, err
})

// newWorld returns a database with the release's schema.
func (r release) newWorld(t *testing.T) *lab.World {
	w := labtest.New(t, r.programs)
	if r.programs.Prebuilt {
		w.Reinstall("node")
	}
	return w
}
