//go:build compat

package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

const (
	travelApp       = "travel:app"
	travelWorkflows = "[py_derived, py_child, py_futures, py_timeouts, py_errors, py_undo, py_agent, py_streams]"
	travelRules     = `tools:
  - {name: sign, config: {capabilities: {approval: true}}}
  - {name: issue, data: {request: {/card: encrypt}}}
  - {name: charge, config: {capabilities: {class: operation_query, intent_key: /intent, once_within: 1h}}}
`
)

// pythonEnviron selects a tree's Python package, and the modules in testdata/format6. All trees share
// the working tree's dependencies.
func pythonEnviron(t *testing.T, source *tree) []string {
	t.Helper()
	venv := pythontest.Venv(t, current.Root, pythontest.ClientRequirements)
	return pythontest.Environ(venv, source.Root, filepath.Join(current.Root, testdata, "format6"))
}

func pythonPath(t *testing.T) string {
	t.Helper()
	return filepath.Join(pythontest.Venv(t, current.Root, pythontest.ClientRequirements), "bin/python3")
}

// pythonApp is testdata/format6/travel.py on a site. Its addresses and tokens outlast the upgrade.
type pythonApp struct {
	site
	t                *testing.T
	workflows, tools appServer
	// reads is the file in which local steps log their executions.
	reads string
}

// appServer is one of an app's two processes.
type appServer struct{ part, address, tokenFile, app, venv string }

// addPythonApp configures the app, with the tool entries that the release prints. It starts no process.
func (s site) addPythonApp(t *testing.T) pythonApp {
	t.Helper()
	venv := pythontest.Venv(t, current.Root, pythontest.ClientRequirements)
	server := func(part string) appServer {
		return appServer{part, wiretest.ReserveAddress(t), s.old.File("the-token-of-the-" + part), travelApp, venv}
	}
	a := pythonApp{s, t, server("workflows"), server("tools"), filepath.Join(s.dir, "reads.log")}
	check(t, os.WriteFile(a.reads, nil, 0o600))
	printed := s.old.Leasehold(pythonEnviron(t, s.old.tree), "tool", "entries", "--app", travelApp, "--config", s.old.File(travelRules),
		"--base-url", "http://"+a.tools.address, "--tools-token-file", a.tools.tokenFile).Must(t)
	var file struct{ Tools []yaml.Node }
	check(t, yaml.Unmarshal([]byte(printed), &file))
	for _, entry := range file.Tools {
		entry.Style = yaml.FlowStyle
		line, err := yaml.Marshal(&entry)
		check(t, err)
		s.insertConfig(t, "\ntools:\n", "  - "+string(line))
	}
	s.insertConfig(t, "\nworker: {", fmt.Sprintf("app: {address: %q, token_file: %q, workflows: %s}, ",
		a.workflows.address, a.workflows.tokenFile, travelWorkflows))
	return a
}

// start starts both processes with a tree's package, and waits until they listen.
func (a pythonApp) start(source *tree) (processes []*lab.Process) {
	a.t.Helper()
	environ := append(pythonEnviron(a.t, source), "SERVICE="+a.tool.URL+"/effects", "READS="+a.reads)
	servers := []appServer{a.workflows, a.tools}
	for _, s := range servers {
		processes = append(processes, a.new.StartCommand(source.name+" "+s.part, environ, filepath.Join(s.venv, "bin/python3"),
			"-m", "leasehold", s.part, s.app, "--listen", s.address, "--token-file", s.tokenFile))
	}
	for _, s := range servers {
		a.new.poll("the app serves its "+s.part, func() bool { return pythontest.Listens(a.t.Context(), s.address) })
	}
	return processes
}

// redeploy returns the scenario that serves the app with one tree's package before the upgrade, and with another's after it.
func (a pythonApp) redeploy(before, after *tree) scenario {
	return func(*upgrade) continuation {
		processes := a.start(before)
		return continuation{offline: func() {
			stop(a.t, processes...)
			a.start(after)
		}}
	}
}
