//go:build compat

package compat_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/internal/testutil/pythontest"
	"github.com/leasehold/leasehold/internal/testutil/wiretest"
	"github.com/leasehold/leasehold/test/lab"
)

// exception is a change that a user must make to a file of the previous release.
type exception struct {
	file, old, new string
	// step is text of the step in CHANGELOG.md that asks for the change.
	step string
}

// exceptions has every such change. All other files must work as they are.
var exceptions = []exception{}

// reader is a user who has upgraded Leasehold, and has kept the previous release's pages and examples.
type reader struct {
	// root has those files.
	root string
	// environ has the working tree's programs and Python package, and the working tree itself as $LEASEHOLD.
	environ []string
}

func TestDocumentedProgramsOfThePreviousReleaseRun(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	for name, test := range map[string]func(*testing.T){
		"README":              r.testReadme,
		"Go examples":         r.testGoExamples,
		"checkout":            r.testCheckout,
		"embedding":           r.testEmbedding,
		"configurations":      r.testConfigurations,
		"Python examples":     r.follow("", `cp "$EXAMPLES"/guides/*.{py,yaml} .; pytest -q`),
		"Python quick start":  r.follow("docs/quickstart-python.md", ""),
		"Python guide":        r.follow("docs/guides/python.md", ""),
		"guide for HTTP APIs": r.follow("docs/guides/connect-your-api.md", ""),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func newReader(t *testing.T) reader {
	t.Helper()
	root := exportPrevious(t, "README.md", "config.example.yaml", "docs", "examples", ":(glob)pkg/**/example_test.go")
	for _, e := range exceptions {
		text := readFile(t, root, e.file)
		if !strings.Contains(text, e.old) || !strings.Contains(readFile(t, current.Root, "CHANGELOG.md"), e.step) {
			t.Fatalf("%s must have %q, and CHANGELOG.md must have the step %q", e.file, e.old, e.step)
		}
		writeFile(t, filepath.Join(root, e.file), strings.ReplaceAll(text, e.old, e.new))
	}
	writeWorkspace(t, root)

	// The shared folder of test programs can have one named node, so it must not be on PATH.
	bin := t.TempDir()
	for _, name := range []string{"leasehold", "payments"} {
		check(t, os.Symlink(filepath.Join(current.Folder(t, name), name), filepath.Join(bin, name)))
	}
	venv := pythontest.Venv(t, current.Root, pythontest.ClientRequirements)
	goEnv := func(name string) string { return strings.TrimSpace(output(t, current.Root, "go", "env", name)) }
	return reader{root, slices.Concat(withoutSettings(os.Environ()), pythontest.Environ(venv, current.Root, "."), []string{
		"LEASEHOLD=" + current.Root, "EXAMPLES=" + filepath.Join(root, "examples"),
		"PATH=" + bin + ":" + venv + "/bin:" + os.Getenv("PATH"), "PYTEST_PLUGINS=leasehold._pytest_plugin",
		// The module cache holds the dependencies, already verified. Linking is faster without debug information.
		"GOPROXY=file://" + goEnv("GOMODCACHE") + "/cache/download," + goEnv("GOPROXY"), "GOSUMDB=off", "GOFLAGS=" + goEnv("GOFLAGS") + " -ldflags=-w",
	})}
}

// exampleModules are the examples that have a go.mod. Eino's is left out, because its dependencies take minutes to compile.
var exampleModules = []string{"./examples/checkout", "./examples/customadapter", "./examples/order", "./examples/provision"}

// writeWorkspace makes the Go code below root import the working tree.
func writeWorkspace(t *testing.T, root string) {
	t.Helper()
	// These import internal packages, so users cannot have copied them.
	for _, path := range []string{"demo", "quickstart/quickstart_test.go", "receiver/receiver_test.go", "export/export_test.go", "recipes/processes_test.go"} {
		check(t, os.RemoveAll(filepath.Join(root, "examples", path)))
	}
	writeFile(t, filepath.Join(root, "embedding/main.go"), doctest.Blocks(readFile(t, root, "docs/guides/embedding.md"), "go")[0])
	output(t, root, "go", "mod", "init", "example.com/previous")
	output(t, root, "go", slices.Concat([]string{"work", "init", ".", current.Root}, exampleModules)...)
	output(t, root, "go", "work", "edit", "-replace", "github.com/leasehold/leasehold@v0.0.0="+current.Root)
}

func shellBlock(commands string) string { return "```sh\n" + commands + "\n```\n" }

// follow returns a test that runs a page, or some commands.
func (r reader) follow(page, commands string) func(*testing.T) {
	return func(t *testing.T) {
		t.Helper()
		text := shellBlock(commands)
		if page != "" {
			text = strings.ReplaceAll(readFile(t, r.root, page), "127.0.0.1:8090", wiretest.ReserveAddress(t))
		}
		doctest.Run(t, text, r.environ)
	}
}

// testReadme runs the quick start, adds the README's adapter to its program, and loads the README's configuration.
func (r reader) testReadme(t *testing.T) {
	readme := filepath.Join(r.root, "README.md")
	extension := doctest.Section(t, readme, "Extend, configure and deploy")
	doctest.Run(t, doctest.Section(t, readme, "Quick start")+
		"```go file=register\n"+doctest.Blocks(extension, "go")[0]+"```\n"+
		"```yaml file=leasehold.yaml\n"+doctest.Blocks(extension, "yaml")[0]+"```\n"+
		shellBlock(`mkdir ticket
cp "$EXAMPLES"/customadapter/ticket/{ticket,factory}.go ticket
sed -i.bak -e '/runner.Builtins/r register' -e 's|"strings"|&; "shop/ticket"|' main.go
go build -o tickets
./tickets config validate --config leasehold.yaml`), r.environ)
}

// testGoExamples compiles the examples and runs their own tests. examples/guides has the Go code of the guides.
func (r reader) testGoExamples(t *testing.T) {
	args := []string{"test", "-count=1", "-vet=off", "-skip=TestLiveRuns", "./..."} // that test needs the reader's own export
	for _, module := range exampleModules {
		args = append(args, module+"/...")
	}
	printed := output(t, r.root, "go", args...)
	for _, folder := range []string{"guides", "recipes", "plans", "checkout/orders", "ticket", "order", "provision/machines", "pkg/workflow"} {
		if !regexp.MustCompile(`(?m)^ok\s+\S+/` + folder + `\s+\S+$`).MatchString(printed) {
			t.Errorf("no test ran in %s:\n%s", folder, printed)
		}
	}
}

// testCheckout runs the commands of the example's page, on free ports.
func (r reader) testCheckout(t *testing.T) {
	w := lab.NewWorld(t, pgtest.New(t), current)
	w.Exec(`GRANT CREATE, USAGE ON SCHEMA public TO leasehold_submitter`)
	shop, stripe := wiretest.ReserveAddress(t), wiretest.ReserveAddress(t)
	commands := strings.NewReplacer("127.0.0.1:8070", shop, "bin/shop", "bin/shop -listen "+shop, "-lose 1", "-lose 1 -listen "+stripe).
		Replace(doctest.Section(t, filepath.Join(r.root, "examples/checkout/README.md"), "Run it"))
	const succeeds = "```sh\nLEASEHOLD_DATABASE_DSN=$OPERATOR_DSN bin/leasehold run list\n```\n```text\nsucceeded\n```\n"
	environ := append(slices.Clone(r.environ), "STRIPE_URL=http://"+stripe, "SHOP_DSN="+w.DB.DSN("submitter"))
	for _, role := range append([]string{"operator"}, roles...) {
		environ = append(environ, strings.ToUpper(role)+"_DSN="+w.DB.DSN(role))
	}
	if printed := doctest.Run(t, shellBlock(`cd "$EXAMPLES/checkout"`)+commands+succeeds, environ); strings.Count(printed, "charged 7") != 1 {
		t.Error("the fake of Stripe should have charged the order once")
	}
}

// testEmbedding has the guide's program serve a task, and drain.
func (r reader) testEmbedding(t *testing.T) {
	w := lab.NewWorld(t, pgtest.New(t), &lab.Programs{Root: r.root, Extra: []string{"embedding"}})
	service := w.StartOther("embedding")
	task := w.File(`{task_id: greet, workflow: plan, input: {steps: [{id: s, tool: greet, request: Ada}]}}`)
	environ := []string{"LEASEHOLD_DATABASE_DSN=" + service.AwaitLog(`postgres(ql)?://\S+`)}
	if result := current.Run(t, t.TempDir(), environ, "leasehold", "task", "create", "-f", task, "--wait").Must(t); !strings.Contains(result, "hello, Ada") {
		t.Errorf("the result is %s", result)
	}
	stop(t, service)
}

// testConfigurations loads the configurations that need no tool of their own, and submits the examples' tasks.
func (r reader) testConfigurations(t *testing.T) {
	w := lab.NewWorld(t, pgtest.New(t), current)
	w.Leasehold(nil, "config", "validate", "--config", filepath.Join(r.root, "config.example.yaml")).Must(t)
	for _, example := range []string{"agent", "decide", "quickstart", "receiver"} {
		w.Leasehold([]string{"VMS_DSN=" + w.DB.DSN("operator")},
			"config", "validate", "--config", filepath.Join(r.root, "examples", example, "leasehold.yaml")).Must(t)
	}
	for _, task := range []string{"decide/refund.yaml", "decide/reminder.yaml", "plans/order.json", "plans/payouts.json"} {
		w.Leasehold(w.AsOperator(), "task", "create", "-f", filepath.Join(r.root, "examples", task)).Must(t)
	}
}
