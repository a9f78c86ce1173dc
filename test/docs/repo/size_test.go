package repo_test

import (
	"flag"
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the size budgets in testdata")

// The budget has no limit. It makes the diff of a feature show the functions that the feature adds.
func TestSizeOfSQLFunctions(t *testing.T) {
	t.Parallel()
	names := map[string][]string{}
	for file, text := range files(t, `^`+functionsDir+`.*\.sql$`) {
		folder := sqlFolder(file) // or the file's own name, if it is in no folder
		for _, m := range sqlFunction.FindAllStringSubmatch(text, -1) {
			names[folder] = append(names[folder], m[1])
		}
	}
	checkSize(t, "sql_functions.golden", names, "A function that programs call can change only compatibly, unless its release is a handover")
}

// The list makes the diff of a feature show the names that it exports.
func TestSizeOfExportedAPI(t *testing.T) {
	t.Parallel()
	names := map[string][]string{}
	imports, paths := publicImporter(t, token.NewFileSet())
	for importPath := range paths {
		if isInternal(importPath) || !strings.HasPrefix(importPath, module+"pkg/") {
			continue
		}
		pkg, err := imports.Import(importPath)
		if err != nil {
			t.Fatal(err)
		}
		names[strings.TrimPrefix(importPath, module)] = exportedNames(pkg)
	}
	checkSize(t, "exported_names.golden", names, "Export only what users need")
}

// exportedNames lists the exported names of pkg, with their fields and methods as Type.Name.
func exportedNames(pkg *types.Package) (names []string) {
	for _, name := range pkg.Scope().Names() {
		if !token.IsExported(name) {
			continue
		}
		names = append(names, name)
		if declared, ok := pkg.Scope().Lookup(name).(*types.TypeName); ok {
			names = append(names, exportedMembers(name, declared.Type())...)
		}
	}
	return names
}

// exportedMembers lists the exported fields and methods of t, each after prefix. It includes those of a
// field's unnamed struct and of an embedded unexported type, because no other name lists them.
func exportedMembers(prefix string, t types.Type) (names []string) {
	add := func(member types.Object) {
		if member.Exported() {
			names = append(names, prefix+"."+member.Name())
		}
	}
	if named, ok := types.Unalias(t).(*types.Named); ok {
		for m := range named.Methods() {
			add(m)
		}
	}
	switch t := t.Underlying().(type) {
	case *types.Interface:
		for m := range t.Methods() {
			add(m)
		}
	case *types.Struct:
		for f := range t.Fields() {
			add(f)
			if f.Embedded() && !f.Exported() {
				names = append(names, exportedMembers(prefix, elementOf(f.Type()))...)
			} else if inner, ok := elementOf(f.Type()).(*types.Struct); ok && f.Exported() {
				names = append(names, exportedMembers(prefix+"."+f.Name(), inner)...)
			}
		}
	}
	return names
}

// elementOf strips pointers, slices and maps from t.
func elementOf(t types.Type) types.Type {
	if container, ok := t.(interface{ Elem() types.Type }); ok {
		return elementOf(container.Elem())
	}
	return t
}

// checkSize compares the names of each group with a golden file, or rewrites that file with -update.
func checkSize(t *testing.T, golden string, groups map[string][]string, warning string) {
	t.Helper()
	golden = path.Join("test/docs/repo/testdata", golden)
	var list strings.Builder
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		names := slices.Compact(slices.Sorted(slices.Values(groups[group])))
		fmt.Fprintf(&list, "# %s: %d\n", group, len(names))
		for _, name := range names {
			fmt.Fprintln(&list, group, name)
		}
	}
	if *update {
		if err := os.WriteFile(golden, []byte(list.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	budget, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := list.String(), string(budget); got != want {
		t.Errorf("the names differ from %s:\n%s%s%s, so add only what is needed.\nTo accept the change, run: go test ./test/docs/repo -run TestSize -update",
			golden, linesOnlyIn(got, want, "added:   "), linesOnlyIn(want, got, "removed: "), warning)
	}
}

// linesOnlyIn returns the lines of text that other lacks, each after label. It leaves out the counts.
func linesOnlyIn(text, other, label string) (lines string) {
	known := slices.Collect(strings.Lines(other))
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "#") && !slices.Contains(known, line) {
			lines += label + line
		}
	}
	return lines
}
