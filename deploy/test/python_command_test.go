//go:build release

package deploy_test

import (
	"context"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
)

var toolsService = "http://app-tools:" + strconv.Itoa(appToolsPort)

func await(t *testing.T, what string, met func() bool) {
	t.Helper()
	limit := time.After(time.Minute)
	for tick := time.Tick(250 * time.Millisecond); !met(); {
		select {
		case <-tick:
		case <-limit:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// node runs containers as local processes.
type node struct {
	t *testing.T
	m *manifest
	// image is the environment in which the programs and the Python package are found.
	image []string
	// appDir is the working directory of the app's image.
	appDir string
	// toolsURL replaces toolsService.
	toolsURL string
}

func (n node) run(environ []string, args ...string) string {
	n.t.Helper()
	out, err := execute(n.t, 2*time.Minute, slices.Concat(n.image, environ), "env", args...)
	if err != nil {
		n.t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return out
}

// command returns the arguments of a container whose volumes are below root.
func command(w workload, root string, environ []string, entrypoint ...string) []string {
	var pairs []string
	for _, mount := range w.container().VolumeMounts {
		pairs = append(pairs, mount.MountPath, root+mount.MountPath)
	}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		pairs = append(pairs, "$("+name+")", value)
	}
	if w.container().Command != nil {
		entrypoint = w.container().Command
	}
	args := slices.Concat(entrypoint, w.container().Args)
	for i, arg := range args {
		args[i] = strings.NewReplacer(pairs...).Replace(arg)
	}
	return args
}

// prepare mounts a pod's volumes, and runs its init containers except for the sidecar.
func (n node) prepare(w workload, secrets map[string]string) (root string, environ []string) {
	t := n.t
	t.Helper()
	root = t.TempDir()
	var steps [][]string
	for _, c := range w.pod.Spec.InitContainers {
		if step, _ := w.initContainer(c.Name); c.RestartPolicy == nil {
			variables := mountBelow(t, n.m, step, root)
			steps = append(steps, slices.Concat([]string{"--chdir", n.appDir}, variables, command(step, root, variables, "leasehold")))
		}
	}
	environ = mountBelow(t, n.m, w, root)
	for name, text := range secrets {
		fillSecret(t, root, name, text)
	}
	for _, step := range steps {
		n.run(nil, step...)
	}
	if w.volume("completed") != nil && len(steps) > 0 {
		file := root + "/run/leasehold/completed/config.yaml"
		local := strings.NewReplacer(" /run/secrets/", " "+root+"/run/secrets/", toolsService, n.toolsURL).Replace(read(t, file))
		if err := os.WriteFile(file, []byte(local), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root, environ
}

// start runs a container in dir, and returns the file of its output.
func (n node) start(w workload, dir string, secrets map[string]string, entrypoint ...string) string {
	t := n.t
	t.Helper()
	root, environ := n.prepare(w, secrets)
	args := command(w, root, environ, entrypoint...)
	return startProcess(t, w.name, dir, slices.Concat(n.image, environ, []string{"LEASEHOLD_HTTP_LISTEN=127.0.0.1:0"}), args).log
}

type localProcess struct {
	log string
	// stop sends SIGTERM, and SIGKILL a minute later.
	stop   func()
	exited <-chan struct{}
}

// startProcess runs a command in dir. SIGTERM must stop it cleanly, at the latest when the test ends.
func startProcess(t *testing.T, name, dir string, environ, args []string) localProcess {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	ctx, stop := context.WithCancel(t.Context())
	t.Cleanup(stop)
	cmd := exec.CommandContext(ctx, "env", args...)
	cmd.Dir = dir
	cmd.Env = environ
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan struct{})
	var orphans bool
	go func() {
		defer close(exited)
		_ = cmd.Wait() // it reports the cancellation
		orphans = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) == nil
	}()
	t.Cleanup(func() {
		<-exited
		if orphans || !cmd.ProcessState.Success() || t.Failed() {
			t.Errorf("%s: %s; left processes behind: %v\n%s", name, cmd.ProcessState, orphans, read(t, log.Name()))
		}
	})
	return localProcess{log.Name(), stop, exited}
}

// buildImage builds the programs in bin, and returns the environment that has them and the Python package.
func buildImage(t *testing.T, bin string) []string {
	t.Helper()
	root, err := filepath.Abs(rootDir)
	if err != nil {
		t.Fatal(err)
	}
	if out, err := execute(t, 8*time.Minute, os.Environ(), "go", "build", "-C", root, "-o", bin,
		"./cmd/leasehold", "./cmd/worker", "./cmd/dispatcher", "./cmd/reconciler", "./internal/testutil/pgtest/cmd/testcluster"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	out, err := execute(t, 8*time.Minute, os.Environ(), root+"/.ci/venv.sh", root+"/clients/python/requirements-dev.txt")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	return []string{"PATH=" + bin + ":" + lines[len(lines)-1] + "/bin:" + os.Getenv("PATH"), "PYTHONPATH=" + root + "/clients/python/src"}
}

func responds(t *testing.T, url string) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func TestPythonAppRunsAnOrderWithItsPodsCommands(t *testing.T) {
	t.Parallel()
	texts, err := rendered()
	if err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	image := buildImage(t, bin)
	for _, component := range []string{"python-app", "python-entries"} {
		t.Run(component, func(t *testing.T) {
			t.Parallel()
			runOrder(t, texts["base with "+component], bin, image, component == "python-app")
		})
	}
}

func TestGuideCompletesTheConfigurationOfSeparateProcesses(t *testing.T) {
	t.Parallel()
	n := node{t: t, image: buildImage(t, t.TempDir())}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(rootDir+"/examples/python")); err != nil {
		t.Fatal(err)
	}
	guide := doctest.Section(t, rootDir+"/docs/operations/python-app.md", "Run separate processes without Kubernetes")
	out := n.run(nil, "--chdir", dir, "sh", "-ec", "echo the-token-of-the-tools >tools.token\n"+doctest.Blocks(guide, "sh")[0])
	if text := read(t, dir+"/complete.yaml"); !strings.Contains(out, "valid: 3 tool(s)") || !strings.Contains(text, dir+"/workflows.token") {
		t.Errorf("%s\n%s", out, text)
	}
}

// runOrder runs the pods of a manifest. Its configuration has either pasted entries, or only the rules of one tool.
func runOrder(t *testing.T, text, bin string, image []string, pasted bool) {
	t.Helper()
	port := strconv.Itoa(appToolsPort)
	address := wiretest.ReserveAddress(t)
	m := decode(t, strings.NewReplacer("9121", wiretest.ReservePort(t), "--listen=:"+port, "--listen="+address).Replace(text))
	sidecar, tools := m.pythonApp(t)
	if !slices.Contains(tools.container().Args, "--listen="+address) {
		t.Fatalf("the tools do not listen on the Service's port: %q", tools.container().Args)
	}
	install := func(dir string) string {
		if err := os.CopyFS(dir, os.DirFS(rootDir+"/examples/python")); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	toolsDir := install(t.TempDir())
	n := node{t: t, m: m, image: image, appDir: toolsDir, toolsURL: "http://" + address}
	entries := "tools: [{name: charge, config: {capabilities: {class: operation_query}}}]"
	if pasted {
		entries = n.run(nil, "--chdir", toolsDir, "leasehold", "tool", "entries", "--app", "shop:app", "--config", wiretest.File(t, "leasehold.yaml", []byte(entries)))
		if !strings.Contains(entries, toolsService+"/") {
			t.Fatalf("the entries do not name the Service:\n%s", entries)
		}
	}
	for _, c := range m.configMaps {
		if before, _, ok := strings.Cut(c.Data["config.yaml"], "tools: []"); ok {
			c.Data["config.yaml"] = before + strings.ReplaceAll(entries, toolsService, n.toolsURL)
		}
	}

	// Both tokens are in the middle of a rotation.
	const workflowTokens = "the-old-workflows-token\nthe-new-workflows-token\n"
	const toolsToken = "the-new-tools-token\n"
	admin, dsn := startMigrated(t, bin, "worker", "dispatcher", "reconciler", "operator")
	sidecarDir := t.TempDir() // without the module, the app fails at import
	log := n.start(sidecar, sidecarDir, map[string]string{"app-workflows/tokens": workflowTokens})
	n.start(tools, toolsDir, map[string]string{"app-tools/tokens": "the-old-tools-token\n" + toolsToken})
	n.start(m.process(t, "leasehold-worker"), bin, map[string]string{"database/dsn": dsn["worker"], "app-workflows/tokens": workflowTokens}, "worker")
	for _, role := range []string{"dispatcher", "reconciler"} {
		n.start(m.process(t, "leasehold-"+role), bin, map[string]string{"database/dsn": dsn[role], "tools/app-token": toolsToken}, role)
	}
	c := tools.container()
	for _, path := range []string{c.StartupProbe.HTTPGet.Path, c.LivenessProbe.HTTPGet.Path, c.ReadinessProbe.HTTPGet.Path} {
		await(t, "the tools' probe", func() bool { return responds(t, "http://"+address+path) })
	}
	finish := func(id, fields string) {
		login := []string{"LEASEHOLD_DATABASE_DSN=" + dsn["operator"]}
		n.run(login, "leasehold", "task", "create", "--wait", "-f", wiretest.File(t, "task.json", []byte(`{"task_id": "`+id+`", `+fields+`}`)))
	}
	ready := func() bool {
		_, err := execute(t, time.Minute, n.image, "env", sidecar.container().ReadinessProbe.Exec.Command...)
		return err == nil
	}

	await(t, "the app's failure", func() bool { return strings.Contains(read(t, log), "exited with status 2") })
	if ready() {
		t.Error("the sidecar is ready without its app")
	}
	finish("plan", `"workflow": "plan", "input": {"steps": [{"id": "ship", "tool": "ship", "request": {"order_id": "0"}}]}`)

	install(sidecarDir)
	await(t, "the app's restart", ready)
	finish("order", `"workflow": "checkout", "input": {"id": "1", "cents": 4900}`)
	if effects := read(t, filepath.Join(toolsDir, "effects.log")); strings.Count(effects, "charge payment-1") != 1 || !strings.Contains(effects, "ship 1") {
		t.Errorf("want one charge and its shipment:\n%s", effects)
	}

	// The guide runs the CLI in the console's container.
	_, environ := n.prepare(m.process(t, "leasehold-console"), map[string]string{"database/dsn": dsn["operator"]})
	if out := n.run(environ, "leasehold", "config", "print"); !strings.Contains(out, "/tools/refund") || !strings.Contains(out, "operation_query") {
		t.Errorf("the console lacks a tool or its rule:\n%s", out)
	}
	administer(t, bin, admin, "failover", "close", "--reason", "restore")
	administer(t, bin, admin, "failover", "acknowledge", "--fenced", "--no-dispatch", "--reason", "restore")
	audit := m.process(t, auditName)
	root, environ := n.prepare(audit, map[string]string{"database/dsn": dsn["operator"], "tools/app-token": toolsToken})
	if out := n.run(environ, command(audit, root, environ, "leasehold")...); !strings.Contains(out, "refund") {
		t.Errorf("the audit does not know the app's tools:\n%s", out)
	}
}
