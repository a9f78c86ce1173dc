//go:build suite

package ordinary_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

const appReference = "records:app"

// app is a deployment of testdata/records.py: two replicas of the tools' process behind one address.
type app struct {
	t     *testing.T
	site  *site
	name  string
	lanes []*lane

	python, tokenFile string
	environ           []string
	balancer          *lab.Proxy
	// replicas is ordered by age, oldest first.
	replicas [2]replica
	// draining has the replicas that have been replaced.
	draining []replica
}

type replica struct {
	*lab.Process

	address string
}

// startApps deploys the Python tools. Most share one app, so that a tool which harms its process harms other tools too.
func startApps(t *testing.T, s *site, lanes []*lane) (apps []*app) {
	byName := map[string]*app{}
	for _, l := range lanes {
		if l.profile.function == "" {
			continue
		}
		name := "shared"
		if l.event.ownApp {
			name = l.name
		}
		if byName[name] == nil {
			byName[name] = &app{t: t, site: s, name: name}
			apps = append(apps, byName[name])
		}
		l.app = byName[name]
		l.app.lanes = append(l.app.lanes, l)
	}
	for _, a := range apps {
		a.start()
	}
	return apps
}

func (a *app) start() {
	venv := pythontest.Venv(a.t, programs.Root, pythontest.ClientRequirements)
	modules := filepath.Join(programs.Root, "test/property/ordinary/testdata")
	a.python = filepath.Join(venv, "bin", "python3")
	a.environ = append(pythontest.Environ(venv, programs.Root, modules), "TOOLS="+a.toolList())
	a.tokenFile = a.site.File("the-token-of-the-tools")
	a.replicas = [2]replica{a.startReplica(), a.startReplica()}
	a.balancer = lab.NewProxy(a.t, a.replicas[0].address)
	a.route(a.replicas[:]...)
}

// toolList returns the arguments of register in testdata/records.py for each tool, as JSON.
func (a *app) toolList() string {
	var list []map[string]string
	for _, l := range a.lanes {
		list = append(list, map[string]string{"name": l.tool(), "function": l.profile.function, "url": l.service.url, "token": l.service.newToken()})
	}
	text, err := json.Marshal(list)
	a.site.check(err)
	return string(text)
}

// startReplica does not wait until the process listens.
func (a *app) startReplica() replica {
	address := wiretest.ReserveAddress(a.t)
	process := a.site.StartCommand("a replica of app "+a.name, a.environ, a.python, "-m", "leasehold", "tools", appReference, "--listen", address, "--token-file", a.tokenFile)
	return replica{process, address}
}

// route waits until replicas listen, and then sends new connections only to them.
func (a *app) route(replicas ...replica) {
	var addresses []string
	for _, r := range replicas {
		a.site.Until(r.Name+" listens", func() bool { return pythontest.Listens(a.site.Ctx, r.address) })
		addresses = append(addresses, r.address)
	}
	a.balancer.Balance(addresses...)
}

// replaceOldest is one step of a rolling restart. It does not wait for the old replica to exit.
func (a *app) replaceOldest() {
	old := a.replicas[0]
	a.replicas = [2]replica{a.replicas[1], a.startReplica()}
	a.route(a.replicas[:]...)
	old.Terminate()
	a.draining = append(a.draining, old)
}

// toolEntries returns the items of the tools section that `tool entries` prints.
func (a *app) toolEntries() string {
	var rules strings.Builder
	for _, l := range a.lanes {
		rules.WriteString(l.pythonRule())
	}
	output := a.site.Leasehold(a.environ, "tool", "entries", "--app", appReference, "--config", a.site.File("tools:\n"+rules.String()),
		"--base-url", "http://"+a.balancer.Address(), "--tools-token-file", a.tokenFile).Must(a.t)
	var printed struct{ Tools []yaml.Node }
	a.site.check(yaml.Unmarshal([]byte(output), &printed))
	entries, err := yaml.Marshal(printed.Tools)
	a.site.check(err)
	return string(entries)
}

// pythonRule returns the part of a Python tool's entry that a user writes.
func (l *lane) pythonRule() string {
	p := l.profile
	var capabilities []string
	if p.readOnly {
		capabilities = append(capabilities, "read_only: true")
	}
	if p.queryClass != "" {
		capabilities = append(capabilities, "class: "+p.queryClass)
	}
	if p.provesAbsence {
		capabilities = append(capabilities, "absence_is_proof: true")
	}
	if p.attempts > 0 {
		capabilities = append(capabilities, fmt.Sprint("attempts: ", p.attempts))
	}
	config := "capabilities: {" + strings.Join(capabilities, ", ") + "}"
	if l.event.timeout > 0 {
		config += ", timeout: " + l.event.timeout.String()
	}
	return fmt.Sprintf("- {name: %s, config: {%s}}\n", l.tool(), config)
}
