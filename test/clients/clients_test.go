//go:build suite

package clients_test

import (
	"os"
	"testing"

	"github.com/leasehold/leasehold/test/clients"
	"github.com/leasehold/leasehold/test/lab"
	"github.com/leasehold/leasehold/test/lab/labtest"
)

var programs = lab.Programs{Extra: []string{clients.Program}, Fast: true}

func TestMain(m *testing.M) { os.Exit(labtest.Run(m, &programs)) }

func TestInstalledClientsFollowARefund(t *testing.T) {
	t.Parallel()
	repo := clients.Snapshot(t, programs.Root)
	for _, method := range []clients.Method{clients.PythonWheel, clients.PythonGit, clients.NodeTarball, clients.NodeGit} {
		t.Run(method.Name, func(t *testing.T) {
			t.Parallel()
			installed := method.Install(t, repo, repo)
			server := clients.StartServer(t, &programs)
			server.FollowRefund(installed)
			server.ReviewRefunds(installed)
		})
	}
}
