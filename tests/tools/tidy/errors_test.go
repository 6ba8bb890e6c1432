package tidy

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// An error of package errors has one cause. With two, errors.Is would find neither.
func TestErrorsWrapOneCause(t *testing.T) {
	for _, s := range sources(t) {
		ast.Inspect(s.file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || len(call.Args) < 2 || !strings.HasSuffix(types.ExprString(call.Fun), "errors.New") {
				return true
			}
			if format := types.ExprString(call.Args[1]); strings.Count(format, "%w") > 1 {
				t.Errorf("%s: errors.New drops all causes of %s: wrap one, or join them first", s.path, format)
			}
			return true
		})
	}
}
