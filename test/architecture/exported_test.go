package architecture_test

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"iter"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Code outside this module cannot name an internal type, and apidiff does not track its changes.
func TestPublicAPIMentionsNoInternalType(t *testing.T) {
	t.Parallel()
	imports := compiled(t, "./pkg/...", "./migrations/...")
	for _, p := range list(t) {
		if isInternal(p.ImportPath) || (!under(p.dir(), "pkg") && !under(p.dir(), "migrations")) {
			continue
		}
		pkg, err := imports.Import(p.ImportPath)
		if err != nil {
			t.Fatal(err)
		}
		for _, leak := range internalTypes(pkg) {
			t.Error(leak)
		}
	}
}

func TestInternalTypeRuleFindsEachKindOfLeak(t *testing.T) {
	t.Parallel()
	const path = module + "internal/sizing"
	imports := compiled(t, path)
	for source, want := range map[string]bool{
		"type T struct{ F []*x.Plan }":                  true,
		"type T struct{ x.Plan }":                       true,
		"type T struct{ t }; type t struct{ F x.Plan }": true,
		"type T = x.Plan":                               true,
		"type T interface{ M(map[*x.Plan]int) }":        true,
		"type t int; func (*t) M(x.Plan); func New() t": true,
		"type G[T any] int; var V G[x.Plan]":            true,
		"type G[T int | x.Plan] int":                    true,
		"func F[T x.Plan]() {}":                         true,
		"func F() func() chan x.Plan":                   true,
		"type T struct{ f x.Plan; Next *T }":            false,
		"type T int; func (T) m(x.Plan)":                false,
		"type t struct{ F x.Plan }":                     false,
	} {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "p.go", `package p; import x "`+path+`"; `+source, 0)
		if err != nil {
			t.Fatal(err)
		}
		pkg, err := (&types.Config{Importer: imports, IgnoreFuncBodies: true}).Check("p", files, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if leaks := internalTypes(pkg); (len(leaks) > 0) != want {
			t.Errorf("%s: leaks = %q, want a leak: %v", source, leaks, want)
		}
	}
}

// compiled builds packages and returns an importer for their export data.
func compiled(t *testing.T, patterns ...string) types.Importer {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, patterns...)...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(files[path]) })
}

func isInternal(path string) bool { return ours(path) && strings.Contains(path+"/", "/internal/") }

// internalTypes lists the internal types that are reachable from the exported names of pkg.
func internalTypes(pkg *types.Package) (leaks []string) {
	seen := map[types.Type]bool{}
	var walk func(name string, t types.Type)
	walk = func(name string, t types.Type) {
		if seen[t] {
			return
		}
		seen[t] = true
		if named, ok := t.(interface{ Obj() *types.TypeName }); ok && named.Obj().Pkg() != nil && isInternal(named.Obj().Pkg().Path()) {
			leaks = append(leaks, pkg.Path()+"."+name+" exposes "+t.String())
			return
		}
		for _, part := range visibleParts(t) {
			walk(name, part)
		}
	}
	for _, name := range pkg.Scope().Names() {
		if token.IsExported(name) {
			walk(name, pkg.Scope().Lookup(name).Type())
		}
	}
	return leaks
}

// visibleParts returns the types that another package can see directly in t.
func visibleParts(t types.Type) (parts []types.Type) {
	if generic, ok := t.(interface{ TypeParams() *types.TypeParamList }); ok {
		for p := range generic.TypeParams().TypeParams() {
			parts = append(parts, p.Constraint())
		}
	}
	if receiver, ok := t.(interface{ Methods() iter.Seq[*types.Func] }); ok {
		for m := range receiver.Methods() {
			if m.Exported() {
				parts = append(parts, m.Type())
			}
		}
	}
	switch t := t.(type) {
	case *types.Alias:
		return append(parts, t.Rhs())
	case *types.Named:
		return slices.AppendSeq(append(parts, t.Underlying()), t.TypeArgs().Types())
	case *types.Interface:
		return slices.AppendSeq(parts, t.EmbeddedTypes())
	case *types.Signature:
		return append(parts, t.Params(), t.Results())
	case *types.Map:
		return append(parts, t.Key(), t.Elem())
	case interface{ Elem() types.Type }:
		return append(parts, t.Elem())
	case *types.Tuple:
		for v := range t.Variables() {
			parts = append(parts, v.Type())
		}
	case *types.Union:
		for term := range t.Terms() {
			parts = append(parts, term.Type())
		}
	case *types.Struct:
		for f := range t.Fields() {
			if f.Exported() || f.Embedded() {
				parts = append(parts, f.Type())
			}
		}
	}
	return parts
}
