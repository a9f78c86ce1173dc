//go:build ci

package querymodes_test

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// statement is a string constant with SQL that the product uses.
type statement struct {
	// name is the package and the expression, such as store.pingSQL.
	name string
	// parts are the pieces of its text around the parameters.
	parts []string
}

var (
	startsAsSQL = regexp.MustCompile(`^(\s|\(|--.*\n)*(SELECT|WITH|INSERT|UPDATE|DELETE|MERGE|CALL|DO|SET|SHOW|VALUES|TABLE)\s`)
	parameter   = regexp.MustCompile(`\$\d+|@[a-z_]+`)
	// These packages never use a role's DSN. Neither does migrations, which sets its own mode.
	ownConnections = regexp.MustCompile(`/internal/(testutil|db/localpg)|/pkg/tools/`)
)

// statements returns each constant that the code uses other than as a part of a longer one.
func statements(t *testing.T) map[string]statement {
	t.Helper()
	mode := packages.NeedName | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo
	loaded, err := packages.Load(&packages.Config{Context: t.Context(), Mode: mode, Dir: root}, "./pkg/...", "./internal/...")
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatalf("load the source: %v", err)
	}
	byText := map[string]statement{}
	for _, p := range loaded {
		if ownConnections.MatchString(p.PkgPath) {
			continue
		}
		for _, file := range p.Syntax {
			ast.Inspect(file, func(n ast.Node) bool {
				if d, ok := n.(*ast.GenDecl); ok {
					return d.Tok != token.CONST
				}
				e, _ := n.(ast.Expr)
				value := p.TypesInfo.Types[e].Value
				if value == nil || value.Kind() != constant.String {
					return true
				}
				if text := constant.StringVal(value); startsAsSQL.MatchString(text) {
					byText[text] = statement{fmt.Sprintf("%s.%.60s", p.Name, types.ExprString(e)), parameter.Split(text, -1)}
				}
				return false
			})
		}
	}
	return byText
}

// isIn reports whether sql has the statement. In simple_protocol, values stand in place of its parameters.
func (s statement) isIn(sql string) (found bool) {
	for _, part := range s.parts {
		if _, sql, found = strings.Cut(sql, part); !found {
			break
		}
	}
	return found
}
