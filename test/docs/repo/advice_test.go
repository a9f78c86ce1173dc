package repo_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

var (
	advisesCancel = regexp.MustCompile(`(?:(?:\bor|\band|[,:]) cancel|(?:["|.] ?|^)Cancel) (?:it|(?:the|its|this) (?:run|task)|the extra runs|a \w+ run)\b`)
	namesUndos    = regexp.MustCompile(`(?i)undo|compensat`)
)

// A cancellation can refund or delete, so whoever follows our advice must be told.
func TestAdviceToCancelNamesItsUndos(t *testing.T) {
	t.Parallel()
	check := func(where, text string) {
		if advice := advisesCancel.FindString(text); advice != "" && !namesUndos.MatchString(text) {
			t.Errorf("%s: %q does not say that a cancellation starts undos", where, advice)
		}
	}
	inspectProduct(t, func(at token.Position, n ast.Node) bool {
		switch n.(type) {
		case *ast.BasicLit, *ast.BinaryExpr:
			check(at.String(), types.ExprString(n.(ast.Expr)))
			return false
		}
		return true
	})
	for name, text := range files(t, `^(docs/(guides|operations)/.*\.md|deploy/prometheus/.*|internal/console/templates/.*)$`) {
		for paragraph := range strings.SplitSeq(text, "\n\n") {
			check(name, paragraph)
		}
	}
}
