package repo_test

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"iter"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

// Code outside this module cannot name an internal type.
func TestPublicAPIMentionsNoInternalType(t *testing.T) {
	t.Parallel()
	imports, paths := publicImporter(t, token.NewFileSet())
	for path := range paths {
		if isInternal(path) {
			continue
		}
		pkg, err := imports.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, leak := range internalTypes(pkg) {
			t.Error(leak)
		}
	}
}

// publicImporter returns an importer of the packages in pkg and migrations, and their import paths.
func publicImporter(t *testing.T, positions *token.FileSet) (types.Importer, iter.Seq[string]) {
	t.Helper()
	exportData := map[string]string{}
	for line := range strings.Lines(goList(t, "-export", "-f", "{{.ImportPath}} {{.Export}}", "./pkg/...", "./migrations/...")) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exportData[path] = file
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exportData[path]) }
	return importer.ForCompiler(positions, "gc", open), maps.Keys(exportData)
}

func isInternal(path string) bool {
	return strings.HasPrefix(path, module) && strings.Contains(path+"/", "/internal/")
}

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
