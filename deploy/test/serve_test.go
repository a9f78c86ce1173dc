//go:build release && linux

package deploy_test

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

// servedApp has a dependency of its own, and a call that lasts until the test creates the file `finish`.
const servedApp = `import asyncio
from pathlib import Path

import leasehold
import tomli_w

app = leasehold.App()

@app.tool
async def ship() -> str:
    Path("started").touch(exist_ok=False)
    while not Path("finish").exists():
        await asyncio.sleep(0.1)
    return tomli_w.dumps({"parcel": 1})

@app.workflow
async def checkout(run: leasehold.Run, order: str) -> str:
    return await ship()
`

// host is a user's folder with the files of deploy/serve. Their ports and system paths are replaced with the test's own.
type host struct {
	t              *testing.T
	dir, bin       string
	console, admin string
	// blocks are the commands of one section of the README.
	blocks []string
}

func newHost(t *testing.T, bin, heading string) host {
	t.Helper()
	h := host{t: t, dir: t.TempDir(), bin: bin, console: wiretest.ReserveAddress(t), admin: wiretest.ReserveAddress(t)}
	local := strings.NewReplacer("/opt/shop", h.dir, "/etc/", h.dir+"/etc/",
		"127.0.0.1:8088", h.console, `":8088`, `"`+h.console, "127.0.0.1:9110", h.admin, `":9110`, `"`+h.admin)
	files := map[string]string{"shop.py": servedApp, "requirements.txt": "tomli-w==1.2.0", "leasehold.yaml": "tools: [{name: ship}]"}
	for _, name := range []string{"Dockerfile", "compose.yaml", "database.sql", "leasehold.service"} {
		files[name] = local.Replace(read(t, "../serve/"+name))
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(h.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h.blocks = doctest.Blocks(local.Replace(doctest.Section(t, "../serve/README.md", heading)), "sh")
	h.run("mkdir -p etc/systemd/system; cp " + bin + "/*.whl .")
	return h
}

func (h host) run(script string, environ ...string) string {
	h.t.Helper()
	out, err := execute(h.t, 5*time.Minute, append(os.Environ(), environ...), "env", "--chdir", h.dir, "bash", "--norc", "-ec", script)
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

// setting returns the rest of the line of a file that starts with the pattern.
func (h host) setting(file, pattern string) string {
	h.t.Helper()
	line := regexp.MustCompile("(?m)^" + pattern + "(.+)").FindStringSubmatch(read(h.t, filepath.Join(h.dir, file)))
	if line == nil {
		h.t.Fatalf("%s has no %s", file, pattern)
	}
	return line[1]
}

func fromJSON[T []string | composeFile | credentials](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	return value
}

type credentials struct{ Token string }

type composeFile struct {
	Services map[string]struct {
		Environment     map[string]string
		StopGracePeriod string `json:"stop_grace_period"`
	}
}

// createDatabase runs database.sql on a new server, and returns that server's address.
func (h host) createDatabase(password string) string {
	h.t.Helper()
	admin := startServer(h.t, h.bin)
	h.run(`psql -X -v ON_ERROR_STOP=1 -f database.sql "$ADMIN"`, "ADMIN="+admin, "MIGRATOR_PASSWORD="+password)
	dsn, err := url.Parse(admin)
	if err != nil {
		h.t.Fatal(err)
	}
	return dsn.Host
}

func (h host) checkStopTimeout(text string) {
	h.t.Helper()
	if limit, err := time.ParseDuration(strings.Replace(text, "min", "m", 1)); err != nil || limit <= longestCall+time.Minute+stopGrace {
		h.t.Errorf("the stop timeout %q can cut off a call", text)
	}
}

// restartDuringACall submits a task through the API. The tool has no lookup, so the task succeeds only if the stop waits for its call.
func (h host) restartDuringACall(environ, args []string, printCredentials string) {
	t := h.t
	t.Helper()
	start := func() localProcess {
		p := startProcess(t, "serve", h.dir, environ, args)
		await(t, "readiness", func() bool { return responds(t, "http://"+h.admin+"/readyz") })
		return p
	}
	first := start()
	token := fromJSON[credentials](t, h.run(strings.Replace(printCredentials, "serve credentials", "serve credentials -o json", 1), environ...)).Token
	client := []string{"LEASEHOLD_SERVER=http://" + h.console, "LEASEHOLD_TOKEN=" + token}
	const submit = `echo '{"task_id": "order", "workflow": "checkout", "input": "1"}' | timeout 60 venv/bin/leasehold task create -f -`
	h.run(submit, client...)
	await(t, "the call", func() bool {
		_, err := os.Stat(filepath.Join(h.dir, "started"))
		return err == nil
	})
	first.stop()
	await(t, "the drain", func() bool { return !responds(t, "http://"+h.admin+"/readyz") })
	h.run("touch finish")
	<-first.exited // startProcess limits this wait
	start()
	if out := h.run(submit+" --wait", client...); !strings.Contains(out, "parcel = 1") {
		t.Errorf("the task lacks its result:\n%s", out)
	}
	h.run(strings.Replace(printCredentials, "serve credentials", "serve exec doctor", 1), environ...)
}

func TestServeRunsWithTheCommandsOfItsDeploymentFiles(t *testing.T) {
	t.Parallel()
	bin := t.TempDir()
	if out, err := bash(t, bin, `go build -C "$ROOT" -o "$PWD" ./cmd/leasehold ./internal/testutil/pgtest/cmd/testcluster
"$ROOT/.ci/wheel.sh" leasehold linux_`+runtime.GOARCH+` .`); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Run("Compose", func(t *testing.T) {
		t.Parallel()
		newHost(t, bin, "Run with Compose").followCompose()
	})
	t.Run("systemd", func(t *testing.T) {
		t.Parallel()
		newHost(t, bin, "Run with systemd").followSystemd()
	})
}

func (h host) followCompose() {
	t := h.t
	h.run(h.blocks[0])
	// `config` needs no engine. DOCKER_HOST keeps it away from one that this machine may have.
	if out, err := bash(t, h.dir, `DOCKER_HOST="unix://$PWD/none" "$ROOT/.ci/with.sh" docker-compose docker-compose docker-compose config --format json -o compose.json`); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	services := fromJSON[composeFile](t, read(t, h.dir+"/compose.json")).Services
	h.checkStopTimeout(services["app"].StopGracePeriod)
	server := h.createDatabase(services["postgres"].Environment["MIGRATOR_PASSWORD"])
	environ := []string{"PATH=" + h.dir + "/venv/bin:/usr/bin:/bin", h.setting("Dockerfile", "ENV ")}
	for name, value := range services["app"].Environment {
		environ = append(environ, name+"="+strings.Replace(value, "@postgres/", "@"+server+"/", 1))
	}
	h.run("python3 -m venv venv; . venv/bin/activate; " + h.setting("Dockerfile", "RUN "))
	healthy := func() bool {
		_, err := execute(t, time.Minute, environ, "env", fromJSON[[]string](t, h.setting("Dockerfile", "HEALTHCHECK .* CMD "))...)
		return err == nil
	}
	if healthy() {
		t.Error("the health check passes without the app")
	}
	_, inContainer, _ := strings.Cut(h.blocks[1], "docker compose exec app ")
	h.restartDuringACall(environ, fromJSON[[]string](t, h.setting("Dockerfile", "CMD ")), inContainer)
	if !healthy() {
		t.Error("the health check fails")
	}
}

func (h host) followSystemd() {
	const unit = "etc/systemd/system/leasehold.service"
	const password = "the-password-of-the-owner"
	h.run(h.blocks[0], "DSN=postgres://migrator:"+password+"@"+h.createDatabase(password)+"/leasehold?sslmode=disable&connect_timeout=10")
	// An unknown key or a bad value gives only a warning.
	if out := h.run("chmod 644 " + unit + "; systemd-analyze verify " + unit); strings.Contains(out, "leasehold.service") {
		h.t.Error(out)
	}
	h.checkStopTimeout(h.setting(unit, "TimeoutStopSec="))
	if h.setting(unit, "KillMode=") != "mixed" || h.setting(unit, "WorkingDirectory=") != h.dir {
		h.t.Error("the unit must signal only the main process, and run it in the app's folder, as this test does")
	}
	// The virtual environment is not on systemd's path.
	environ := append(strings.Fields(strings.ReplaceAll(read(h.t, h.setting(unit, "EnvironmentFile=")), "'", "")), "PATH=/usr/bin:/bin")
	_, afterSystemctl, _ := strings.Cut(h.blocks[1], "systemctl enable --now leasehold\n")
	h.restartDuringACall(environ, strings.Fields(h.setting(unit, "ExecStart=")), afterSystemctl)
}
