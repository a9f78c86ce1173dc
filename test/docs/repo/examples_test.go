package repo_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

// The linter cannot check this. Examples are in test files, which may use deprecated names because those must keep working.
func TestExamplesUseNoDeprecatedName(t *testing.T) {
	t.Parallel()
	positions := token.NewFileSet()
	imports, _ := publicImporter(t, positions)
	sources := files(t, `^(examples|migrations|pkg)/.*\.go$`)
	checked := 0
	for name, source := range sources {
		if !strings.HasPrefix(name, "examples/") && !strings.Contains(source, "\nfunc Example") {
			continue
		}
		file, err := parser.ParseFile(positions, name, source, 0)
		if err != nil {
			t.Fatal(err)
		}
		// Only the names of our public packages have to resolve, so errors are ignored.
		config := types.Config{Importer: imports, Error: func(error) {}}
		info := types.Info{Uses: map[*ast.Ident]types.Object{}}
		_, _ = config.Check(name, positions, []*ast.File{file}, &info)
		for use, object := range info.Uses {
			if object.Pkg() == nil || !strings.HasPrefix(object.Pkg().Path(), module) {
				continue
			}
			declared := positions.Position(object.Pos())
			text, public := sources[path.Join(strings.TrimPrefix(object.Pkg().Path(), module), path.Base(declared.Filename))]
			if !public {
				continue
			}
			checked++
			if isDeprecated(text, declared.Line) {
				t.Errorf("%s: %s is deprecated", positions.Position(use.Pos()), use.Name)
			}
		}
	}
	if checked == 0 {
		t.Error("no name in an example was resolved")
	}
}

// isDeprecated reports whether the comment above a line of source has a deprecation notice.
func isDeprecated(source string, line int) bool {
	for _, above := range slices.Backward(strings.Split(source, "\n")[:line-1]) {
		text, isComment := strings.CutPrefix(strings.TrimSpace(above), "//")
		if !isComment || strings.HasPrefix(text, " Deprecated:") {
			return isComment
		}
	}
	return false
}
