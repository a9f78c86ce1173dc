//go:build compat

package compat_test

import (
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

type pythonSettings struct {
	Workflows []string
	Tools     []map[string]any
}

// startPythonApp starts the two processes of shop/travel.py. It returns the setting worker.app, and the entries of the app's tools.
func (s *site) startPythonApp(settings *pythonSettings) (app map[string]any, tools []map[string]any) {
	s.t.Helper()
	venv := pythontest.Venv(s.t, current.Root, pythontest.ClientRequirements)
	// Tracebacks are stored, so the app is compiled with a file name that has no folder.
	python, modules := filepath.Join(venv, "bin/python3"), s.t.TempDir()
	output(s.t, filepath.Join(current.Root, shopFolder), python, "-c",
		"import py_compile, sys; py_compile.compile('travel.py', sys.argv[1], doraise=True)", filepath.Join(modules, "travel.pyc"))
	environ := append(pythontest.Environ(venv, current.Root, modules), s.environ()...)
	tokenFile := s.File("the-token-of-the-app")
	addresses := map[string]string{"workflows": wiretest.ReserveAddress(s.t), "tools": wiretest.ReserveAddress(s.t)}
	for part, address := range addresses {
		s.StartCommand("Python "+part, environ, python, "-m", "leasehold", part, "travel:app", "--listen", address, "--token-file", tokenFile)
	}

	type section struct{ Tools []map[string]any }
	rules, err := yaml.Marshal(section{settings.Tools})
	check(s.t, err)
	printed := current.Run(s.t, s.dir, environ, "shop", "tool", "entries", "--app", "travel:app", "--config", s.File(string(rules)),
		"--base-url", "http://"+addresses["tools"], "--tools-token-file", tokenFile).Must(s.t)
	var entries section
	check(s.t, yaml.Unmarshal([]byte(printed), &entries))

	for part, address := range addresses {
		s.poll("the app serves its "+part, func() bool { return pythontest.Listens(s.t.Context(), address) })
	}
	return map[string]any{"address": addresses["workflows"], "token_file": tokenFile, "workflows": settings.Workflows}, entries.Tools
}
