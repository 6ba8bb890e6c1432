package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	rootModule  = "."
	suitePrefix = "dfs/tests/"
)

// modules are the directories of the modules with tests.
var modules = []string{rootModule, "bench"}

// testPackage is a package with the tiers of its tests. The exported fields come from go list.
type testPackage struct {
	ImportPath, Dir           string
	TestGoFiles, XTestGoFiles []string

	module string
	long   []string // the names of the tests with the marker tier.Long
	short  []string // the names of the other tests
	slow   []string // the names of the short tests that call tier.Slow themselves
	golden []string // the names of the short tests that use golden files

	readsShortFlag bool // -short may change a test that is not in slow

	turnSeconds int // the measured time of the long tests whose turn it is
}

// isSuite reports whether the package tests dfs as a whole.
func (p testPackage) isSuite() bool {
	return strings.HasPrefix(p.ImportPath, suitePrefix) && !p.isInTree("dfs/tests/support") && !p.isInTree("dfs/tests/tools")
}

func (p testPackage) hasShort() bool { return len(p.short) > 0 }

// findPackages returns the root module's packages that match the patterns. Without patterns it returns all packages
// of all modules.
func findPackages(ctx context.Context, patterns []string) (packages []testPackage, err error) {
	if len(patterns) > 0 {
		return listModule(ctx, rootModule, patterns)
	}
	for _, module := range modules {
		listed, err := listModule(ctx, module, []string{"./..."})
		if err != nil {
			return nil, err
		}
		packages = append(packages, listed...)
	}
	return packages, checkTables(packages)
}

func listModule(ctx context.Context, module string, patterns []string) (packages []testPackage, err error) {
	args := append([]string{"-C", module, "list", "-find", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles"}, patterns...)
	list := exec.CommandContext(ctx, "go", args...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list %s: %w", strings.Join(patterns, " "), err)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := testPackage{module: module}
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			if err := p.readTests(filepath.Join(p.Dir, name)); err != nil {
				return nil, err
			}
		}
		packages = append(packages, p)
	}
	return packages, nil
}

var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// readTests notes the tier of each test in a file. It refuses a marker in any place but the start of a top-level test:
// the short run would skip that code, and the long run would not find it.
func (p *testPackage) readTests(path string) error {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	markers := map[ast.Node]bool{}
	for _, declaration := range file.Decls {
		test, isFunc := declaration.(*ast.FuncDecl)
		p.readsShortFlag = p.readsShortFlag || calls(declaration, "testing.Short")
		if !isFunc || test.Recv != nil || !testName.MatchString(test.Name.Name) || test.Name.Name == "TestMain" {
			p.readsShortFlag = p.readsShortFlag || calls(declaration, "tier.Slow")
			continue
		}
		if first := firstExpression(test); isMarker(first) {
			markers[first] = true
			p.long = append(p.long, test.Name.Name)
		} else {
			p.short = append(p.short, test.Name.Name)
			if calls(test, "tier.Slow") {
				p.slow = append(p.slow, test.Name.Name)
			}
			if usesGoldenFile(test) {
				p.golden = append(p.golden, test.Name.Name)
			}
		}
	}
	for node := range ast.Preorder(file) {
		if isMarker(node) && !markers[node] {
			return fmt.Errorf("%s: tier.Long must be the first statement of a top-level test", positions.Position(node.Pos()))
		}
	}
	return nil
}

// firstExpression returns the function's first statement if that is an expression, and otherwise nil.
func firstExpression(f *ast.FuncDecl) ast.Node {
	if f.Body == nil || len(f.Body.List) == 0 {
		return nil
	}
	if statement, ok := f.Body.List[0].(*ast.ExprStmt); ok {
		return statement.X
	}
	return nil
}

func calls(code ast.Node, function string) bool {
	for node := range ast.Preorder(code) {
		if isCallOf(node, function) {
			return true
		}
	}
	return false
}

func isMarker(node ast.Node) bool { return isCallOf(node, "tier.Long") }

func isCallOf(node ast.Node, function string) bool {
	call, ok := node.(*ast.CallExpr)
	return ok && types.ExprString(call.Fun) == function
}
