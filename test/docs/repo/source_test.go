package repo_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// inspectProduct walks the syntax of every shipped Go file, as ast.Inspect does.
func inspectProduct(t *testing.T, visit func(at token.Position, n ast.Node) bool) {
	t.Helper()
	testOnly := regexp.MustCompile(`_test\.go$|/(testutil|toolstest)/`)
	set := token.NewFileSet()
	for name, text := range files(t, `^(cmd|internal|migrations|pkg)/.*\.go$`) {
		if testOnly.MatchString(name) {
			continue
		}
		file, err := parser.ParseFile(set, name, text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool { return n != nil && visit(set.Position(n.Pos()), n) })
	}
}

// gosec checks only a server's ReadHeaderTimeout.
func TestHTTPServersAndClientsSetLimits(t *testing.T) {
	t.Parallel()
	required := map[string][]string{
		// A zero timeout means no limit, and a zero MaxHeaderBytes means 1 MB.
		"http.Server": {"Handler", "ReadHeaderTimeout", "ReadTimeout", "WriteTimeout", "IdleTimeout", "MaxHeaderBytes"},
		// The request's context sets the timeout, which noctx checks.
		"http.Client": {"Transport", "CheckRedirect"},
		// The defaults are 10 MB of headers and no dial timeout.
		"http.Transport": {"DialContext", "MaxResponseHeaderBytes"},
	}
	inspectProduct(t, func(at token.Position, n ast.Node) bool {
		if literal, ok := n.(*ast.CompositeLit); ok && literal.Type != nil {
			kind := types.ExprString(literal.Type)
			for _, field := range required[kind] {
				if !slices.ContainsFunc(literal.Elts, func(e ast.Expr) bool {
					pair, ok := e.(*ast.KeyValueExpr)
					return ok && fmt.Sprint(pair.Key) == field
				}) {
					t.Errorf("%s: %s without %s", at, kind, field)
				}
			}
		}
		return true
	})
}

// The SQL rules of gosec cover database/sql, but not pgx. DDL is exempt, because it takes no parameters.
func TestQueriesAreConstants(t *testing.T) {
	t.Parallel()
	query := regexp.MustCompile(`(?i)^.\s*(--[^\n]*\n\s*)*(select\s|insert\s+into\s|update\s|delete\s+from\s|with\s+\w+\s+as\s)`)
	isQuery := func(e ast.Expr) bool {
		literal, ok := e.(*ast.BasicLit)
		return ok && query.MatchString(literal.Value)
	}
	inspectProduct(t, func(at token.Position, n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return n.Tok != token.CONST
		case *ast.BinaryExpr:
			if n.Op == token.ADD && isQuery(n.X) {
				t.Errorf("%s: SQL is concatenated; pass values as parameters", at)
			}
		case *ast.CallExpr:
			if f := types.ExprString(n.Fun); (f == "fmt.Sprintf" || f == "fmt.Fprintf") && slices.ContainsFunc(n.Args, isQuery) {
				t.Errorf("%s: SQL is built with %s; pass values as parameters", at, f)
			}
		}
		return true
	})
}

// A header may declare variables, or assign the error or flag that it tests. Any other effect is
// easy to miss there.
func TestHeadersHideNoAssignment(t *testing.T) {
	t.Parallel()
	status := regexp.MustCompile(`(^|\.)(err|ok|found)$|Err$`)
	inspectProduct(t, func(at token.Position, n ast.Node) bool {
		var header ast.Stmt
		var condition string
		switch n := n.(type) {
		case *ast.IfStmt:
			header, condition = n.Init, types.ExprString(n.Cond)
		case *ast.SwitchStmt:
			header = n.Init
		}
		if assign, ok := header.(*ast.AssignStmt); ok {
			last := types.ExprString(assign.Lhs[len(assign.Lhs)-1])
			if assign.Tok == token.DEFINE || (status.MatchString(last) && strings.Contains(condition, last)) {
				return true
			}
		}
		if header != nil {
			t.Errorf("%s: put the header's statement on its own line", at)
		}
		return true
	})
}

// forbidigo cannot tell a real sleep from one that advances the fake clock of synctest.
func TestOnlySynctestFilesSleep(t *testing.T) {
	t.Parallel()
	sleep := regexp.MustCompile(`time\.Sleep\(`)
	for name, text := range files(t, `_test\.go$`) {
		if sleep.MatchString(text) && !strings.Contains(text, `"testing/synctest"`) {
			t.Errorf("%s sleeps; wait for a condition with a limit, or use synctest", name)
		}
	}
}

// The import rules see only direct imports.
func TestCorePackagesHaveNoIndirectDatabaseAccess(t *testing.T) {
	t.Parallel()
	for pkg, forbidden := range map[string][]string{
		"./pkg/protocol": {"net/http", "database/sql"},
		"./pkg/tools":    {"github.com/jackc/pgx/v5"},
		"./pkg/workflow": {"github.com/jackc/pgx/v5"},
	} {
		for dependency := range strings.FieldsSeq(goList(t, "-deps", pkg)) {
			if slices.Contains(forbidden, dependency) {
				t.Errorf("%s depends on %s", pkg, dependency)
			}
		}
	}
}

func TestStatementsAreInTheStoreOrInPackageDB(t *testing.T) {
	t.Parallel()
	// The SQL adapter queries a user's database.
	homes := regexp.MustCompile(`^(pkg/store|internal/db|migrations|pkg/tools/sqltool)/`)
	statement := regexp.MustCompile(`^.(\s|\(|--.*\n)*(SELECT|WITH|INSERT|UPDATE|DELETE|MERGE|CALL|SET|SHOW|LISTEN)\s`)
	inspectProduct(t, func(at token.Position, n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && statement.MatchString(literal.Value) && !homes.MatchString(at.Filename) {
			t.Errorf("%s: move this statement to internal/db/dbquery", at)
		}
		return true
	})
}
