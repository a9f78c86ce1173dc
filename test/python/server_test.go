//go:build suite

package python_test

import (
	"cmp"
	"fmt"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

// appServer is one of an app's two processes. Its address outlasts restarts.
type appServer struct {
	*lab.Process

	site                     *site
	part, address, tokenFile string
	// app replaces the site's, unless it is empty.
	app string
}

func (s *site) newServer(part string) *appServer {
	return &appServer{site: s, part: part, address: wiretest.ReserveAddress(s.t), tokenFile: s.File("the-token-of-the-" + part)}
}

// settings returns the configuration of the roles, without tools. Its worker runs the given workflows in this process.
func (a *appServer) settings(workflows string) string {
	return fmt.Sprintf("http: {listen: '127.0.0.1:0'}\nworker: {app: {address: %q, token_file: %q, workflows: %s}}\n", a.address, a.tokenFile, workflows)
}

// start does not wait until the process listens.
func (a *appServer) start() {
	s := a.site
	a.Process = s.StartCommand(a.part, s.environ, s.python, "-m", "leasehold", a.part, cmp.Or(a.app, s.app), "--listen", a.address, "--token-file", a.tokenFile)
}

func (a *appServer) listens() bool { return pythontest.Listens(a.site.Ctx, a.address) }

// startServers starts processes, and waits until they listen.
func (s *site) startServers(servers ...*appServer) {
	s.t.Helper()
	for _, a := range servers {
		a.start()
	}
	for _, a := range servers {
		s.await("the app serves its "+a.part, a.listens)
	}
}
