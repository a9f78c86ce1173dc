package architecture_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// listeners are the files that may open a port, each with its need. A port that
// nobody needs is one that somebody finds.
var listeners = map[string]string{
	"internal/httpserver/httpserver.go":   "probes, metrics, console and callbacks; on loopback or off unless configured",
	"internal/localpg/cluster.go":         "finds a free port for a local PostgreSQL, and closes it",
	"internal/cli/dev.go":                 "finds free ports for the processes of leasehold dev, and closes them",
	"examples/payments/main.go":           "plays somebody else's service",
	"examples/agent/model.go":             "plays a model server",
	"examples/demo/stage.go":              "finds free ports for the demo's processes, and closes them",
	"examples/customadapter/desk/main.go": "plays somebody else's service",
}

// required are the fields without which a value of net/http has no bound.
var required = map[string][]string{
	// A zero time limit is none, and a zero MaxHeaderBytes is a megabyte.
	"Server": {"Handler", "ReadHeaderTimeout", "ReadTimeout", "WriteTimeout", "IdleTimeout", "MaxHeaderBytes"},
	// Its time is its request's context (linter noctx); redirects are answers.
	"Client": {"Transport", "CheckRedirect"},
	// Ten megabytes of headers, and a dial that only the kernel ends.
	"Transport": {"DialContext", "MaxResponseHeaderBytes"},
}

// unbounded are shortcuts to a server or client that is shared by the whole process
// and has no limits.
var unbounded = []string{
	"DefaultClient", "DefaultTransport", "DefaultServeMux", "Get", "Head", "Post", "PostForm",
	"Handle", "HandleFunc", "Serve", "ServeTLS", "ListenAndServe", "ListenAndServeTLS",
}

// shipped reports whether a file is code that runs at a user's.
func shipped(name string) bool {
	if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
		return false
	}
	switch dir := path.Dir(name); {
	case dir == "pkg/tools/toolstest", dir == "internal/testutil/wiretest", strings.HasPrefix(dir, "internal/") && strings.HasSuffix(dir, "test"):
		return false
	default:
		top, _, _ := strings.Cut(dir, "/")
		return slices.Contains([]string{"cmd", "examples", "internal", "migrations", "pkg"}, top)
	}
}

func TestNothingOfTheNetworkIsWithoutALimit(t *testing.T) {
	t.Parallel()
	files := 0
	opened := map[string]bool{}
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		name = filepath.ToSlash(name)
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && skippedFolder(name):
			return fs.SkipDir
		case d.IsDir() || !shipped(name):
			return nil
		}
		src, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		files++
		faults, opens := networkFaults(name, src)
		for _, fault := range faults {
			t.Error(fault)
		}
		opened[name] = opens
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 100 {
		t.Errorf("only %d files were found", files)
	}
	for name := range listeners {
		if !opened[name] {
			t.Errorf("%s opens no port any more; remove it from the list", name)
		}
	}
}

// networkFaults judges one file by its syntax, and reports whether it opens a port.
func networkFaults(name string, src []byte) (faults []string, opens bool) {
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, src, parser.SkipObjectResolution)
	if err != nil {
		return nil, false // the compiler says it better
	}
	fault := func(n ast.Node, format string, args ...any) {
		faults = append(faults, fmt.Sprintf("%s: %s", set.Position(n.Pos()), fmt.Sprintf(format, args...)))
	}
	http, net := imported(file, "net/http"), imported(file, "net")
	for _, path := range []string{"net/http/pprof", "expvar"} {
		if imported(file, path) != "" && name != "internal/telemetry/admin.go" {
			fault(file, "%s adds itself to the process's default server; the admin server shows what is to be shown", path)
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CompositeLit:
			kind, of := member(n.Type, http)
			if !of {
				return true
			}
			var set []string
			for _, e := range n.Elts {
				if pair, ok := e.(*ast.KeyValueExpr); ok {
					set = append(set, fmt.Sprint(pair.Key))
				}
			}
			if kind == "Client" && slices.Contains(set, "Timeout") && strings.HasPrefix(name, "examples/") {
				return true // short enough to be read, and bounded all the same
			}
			for _, field := range required[kind] {
				if !slices.Contains(set, field) {
					fault(n, "an http.%s without %s", kind, field)
				}
			}
		case *ast.ValueSpec:
			if kind, of := member(n.Type, http); of && required[kind] != nil && kind != "Client" {
				fault(n, "an http.%s without any limit", kind)
			}
		case *ast.CallExpr:
			if f, ok := n.Fun.(*ast.Ident); ok && f.Name == "new" && len(n.Args) == 1 {
				if kind, of := member(n.Args[0], http); of && required[kind] != nil {
					fault(n, "an http.%s without any limit", kind)
				}
			}
			if f, ok := n.Fun.(*ast.SelectorExpr); ok && strings.HasPrefix(f.Sel.Name, "ListenAndServe") {
				fault(n, "%s opens a port by itself, before anybody knows whether it is free", f.Sel.Name)
			}
		case *ast.SelectorExpr:
			if used, of := member(n, http); of && slices.Contains(unbounded, used) {
				fault(n, "http.%s is the whole process's, and has no limit", used)
			}
			if used, of := member(n, net); of && (strings.HasPrefix(used, "Listen") || strings.HasPrefix(used, "FileListener")) {
				opens = true
				if listeners[name] == "" {
					fault(n, "a port is opened here; that is a decision: name the need in the list of listeners")
				}
			}
		}
		return true
	})
	return faults, opens
}

// imported is the name by which a file knows a package, "" if it does not.
func imported(file *ast.File, path string) string {
	for _, i := range file.Imports {
		if strings.Trim(i.Path.Value, `"`) != path {
			continue
		}
		if i.Name != nil {
			return i.Name.Name
		}
		return path[strings.LastIndex(path, "/")+1:]
	}
	return ""
}

// member returns x of pkg.x, or of *pkg.x.
func member(e ast.Expr, pkg string) (string, bool) {
	if star, ok := e.(*ast.StarExpr); ok {
		e = star.X
	}
	sel, ok := e.(*ast.SelectorExpr)
	if !ok || pkg == "" {
		return "", false
	}
	on, ok := sel.X.(*ast.Ident)
	return sel.Sel.Name, ok && on.Name == pkg
}

func TestNetworkRuleCatchesEachKindOfFault(t *testing.T) {
	t.Parallel()
	limits := "ReadHeaderTimeout: s, ReadTimeout: s, WriteTimeout: s, IdleTimeout: s, MaxHeaderBytes: 1"
	tests := []struct{ name, file, body, want string }{
		{"no time for headers", "pkg/p/a.go", "_ = &http.Server{Handler: h, " + strings.Replace(limits, "ReadHeaderTimeout: s, ", "", 1) + "}", "without ReadHeaderTimeout"},
		{"no time for answers", "pkg/p/a.go", "_ = &http.Server{Handler: h, " + strings.Replace(limits, "WriteTimeout: s, ", "", 1) + "}", "without WriteTimeout"},
		{"the default handler", "pkg/p/a.go", "_ = http.Server{" + limits + "}", "without Handler"},
		{"a server without anything", "pkg/p/a.go", "var s http.Server", "without any limit"},
		{"a new server", "pkg/p/a.go", "s := new(http.Server)", "without any limit"},
		{"a client that follows", "pkg/p/a.go", "_ = &http.Client{Transport: t}", "without CheckRedirect"},
		{"an example's client without a limit", "examples/x/a.go", "_ = &http.Client{}", "without Transport"},
		{"a transport without limits", "pkg/p/a.go", "_ = &http.Transport{DialContext: d}", "without MaxResponseHeaderBytes"},
		{"the default client", "pkg/p/a.go", "http.DefaultClient.Do(r)", "http.DefaultClient is"},
		{"a shortcut", "pkg/p/a.go", "http.Get(u)", "http.Get is"},
		{"a server that listens by itself", "pkg/p/a.go", "s.ListenAndServe()", "by itself"},
		{"a listener without a need", "pkg/p/a.go", `net.Listen("tcp", a)`, "name the need"},
		{"a listener's settings without a need", "pkg/p/a.go", "var lc net.ListenConfig", "name the need"},
		{"good ones", "internal/httpserver/httpserver.go", "_ = &http.Server{Handler: h, " + limits + "}; net.Listen(a, b); _ = &http.Client{Transport: t, CheckRedirect: c}", ""},
		{"an example's client", "examples/x/a.go", "_ = &http.Client{Timeout: s}", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			src := "package p\nimport (\n\"net\"\n\"net/http\"\n)\nfunc f() {\n" + tt.body + "\n}\n"
			faults, _ := networkFaults(tt.file, []byte(src))
			got := strings.Join(faults, "\n")
			if tt.want == "" && got != "" || !strings.Contains(got, tt.want) {
				t.Errorf("faults %q, want %q", got, tt.want)
			}
		})
	}
	if faults, _ := networkFaults("pkg/p/a.go", []byte("package p\nimport _ \"net/http/pprof\"\n")); len(faults) != 1 {
		t.Errorf("pprof on the default server: %q", faults)
	}
	if faults, _ := networkFaults("pkg/p/a.go", []byte("package p\nimport web \"net/http\"\nvar c = web.DefaultClient\n")); len(faults) != 1 {
		t.Errorf("under another name: %q", faults)
	}
}
