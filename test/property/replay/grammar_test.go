//go:build suite

package replay_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

// stepFunctions lists what workflow code can call to take a step: the exported functions and
// methods of package workflow that take a context, and ContinueAsNew.
func stepFunctions(t *testing.T) []string {
	t.Helper()
	names := []string{"ContinueAsNew"}
	files, _ := filepath.Glob("../../../pkg/workflow/*.go")
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || strings.HasSuffix(name, "_test.go") || !f.Name.IsExported() || f.Type.Params.NumFields() == 0 ||
				types.ExprString(f.Type.Params.List[0].Type) != "context.Context" {
				continue
			}
			function := f.Name.Name
			if f.Recv != nil {
				receiver, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*"), "[")
				function = receiver + "." + function
			}
			// Workers call Execute. Only the built-in compensation workflow can use Original.
			if ast.IsExported(function) && function != "Execute" && function != "Run.Original" {
				names = append(names, function)
			}
		}
	}
	if len(names) < 10 {
		t.Fatalf("found only %v", names)
	}
	return names
}
