// Command addedtests runs only the tests that build tags have added to a test binary:
//
//	go test -tags ci,release -exec 'addedtests -to=ci' ./...
//
// Tags can only add files, so each tier of tests includes the one below. This lets CI run one tier
// after the other without repeating a test.
package main

import (
	"flag"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

func main() {
	lower := flag.String("to", "", "build tags of the tier that has already run, separated by commas")
	flag.Parse()
	pattern, err := addedTests(".", strings.Split(*lower, ",")) // go test runs a binary in its package's folder
	if err == nil {
		err = syscall.Exec(flag.Arg(0), append(flag.Args(), "-test.run="+pattern), os.Environ())
	}
	fmt.Fprintln(os.Stderr, "addedtests:", err)
	os.Exit(1)
}

// addedTests returns a pattern for the exported functions of the test files in dir that the tags do not select.
func addedTests(dir string, tags []string) (string, error) {
	lower := build.Default
	lower.BuildTags = tags
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	var names []string
	for _, entry := range entries {
		if selected, _ := lower.MatchFile(dir, entry.Name()); selected || !strings.HasSuffix(entry.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, entry.Name()), nil, parser.SkipObjectResolution)
		if err != nil {
			return "", err
		}
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.IsExported() {
				names = append(names, f.Name.Name)
			}
		}
	}
	slices.Sort(names)
	return "^(" + strings.Join(names, "|") + ")$", nil
}
