package tidy

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"
)

// messageReaders get protobuf messages of any type from gRPC. They ask what a message contains, not what a part can do.
var messageReaders = []string{"internal/wire/codec", "internal/client/fileconn/proof.go"}

// TestNoOptionalInterfaces: no product code may ask whether a value has one of dfs's interfaces.
func TestNoOptionalInterfaces(t *testing.T) {
	files := sources(t)
	interfaces := map[string]bool{}
	for _, s := range files {
		for n := range ast.Preorder(s.file) {
			if spec, ok := n.(*ast.TypeSpec); ok && !s.test {
				if _, ok := spec.Type.(*ast.InterfaceType); ok {
					interfaces[s.file.Name.Name+"."+spec.Name.Name] = true
				}
			}
		}
	}
	for _, s := range files {
		if s.test || s.generated || under(s.path, messageReaders) {
			continue
		}
		for _, typ := range assertedTypes(s.file) {
			name := types.ExprString(typ)
			if strings.HasPrefix(name, "interface{") || interfaces[name] || interfaces[s.file.Name.Name+"."+name] {
				t.Errorf("%s asks for %s; add the methods to the seam's interface", s.fset.Position(typ.Pos()), name)
			}
		}
	}
}

// assertedTypes returns the types in a file's type assertions and type switches.
func assertedTypes(file *ast.File) (list []ast.Expr) {
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.TypeAssertExpr:
			if n.Type != nil {
				list = append(list, n.Type)
			}
		case *ast.TypeSwitchStmt:
			for _, clause := range n.Body.List {
				list = append(list, clause.(*ast.CaseClause).List...)
			}
		}
	}
	return list
}
