package release

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
)

// ownMark begins the comment of an exported method that is not offered to other programs.
const ownMark = "For dfs's own packages"

// ownMethodsMax is the number of the product's methods with ownMark. Lower it when one goes, and never raise it.
const ownMethodsMax = 40

// internalType matches a type that programs outside dfs cannot name, as api.name spells it.
var internalType = regexp.MustCompile(`\binternal\.\w`)

// TestNewAPIHasNoInternalTypes keeps the public API from growing by accident. A name with an internal type in its
// signature is of no use outside dfs, but a release would promise that name for ever. A method without such a type
// looks like any other to its callers, so a comment alone does not withdraw it. The number of such methods is limited too.
func TestNewAPIHasNoInternalTypes(t *testing.T) {
	var released []string
	for _, r := range harness.Releases {
		facts := recorded(t, r.Version+"/api.txt", func() []string { return apiFacts(t, r.Source(t), nil) })
		released = append(released, facts...)
	}
	module := exportsOf(t, root)
	current := module.describe(nil)
	for _, fact := range newWithInternalType(released, current.facts) {
		t.Errorf("a new exported name has an internal type; unexport the name, move it below internal, "+
			"or begin a method's comment with %q:\n%s", ownMark, fact)
	}
	for _, fact := range withoutInternalType(current.own) {
		t.Errorf("a method's comment begins with %q, but its signature has no internal type:\n%s", ownMark, fact)
	}
	isOfTests := func(method string) bool { return strings.Contains(method, "dfs/tests/") }
	own := slices.DeleteFunc(slices.Sorted(maps.Keys(module.ownMethods)), isOfTests)
	if len(own) < ownMethodsMax {
		t.Errorf("only %d methods have a comment that begins with %q; lower ownMethodsMax, so that no new one takes "+
			"the free place", len(own), ownMark)
	}
	if len(own) > ownMethodsMax {
		t.Errorf("%d methods have a comment that begins with %q, and the limit is %d; extend an internal interface or "+
			"struct that one of them has:\n%s", len(own), ownMark, ownMethodsMax, strings.Join(own, "\n"))
	}
}

// ownMethodsIn returns a file's methods whose comment begins with ownMark, by their types.Func.FullName.
func ownMethodsIn(t *testing.T, importPath, path string) map[string]bool {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
	must(t, err)
	methods := map[string]bool{}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Recv != nil && strings.HasPrefix(f.Doc.Text(), ownMark) {
			receiver, isPointer := strings.CutPrefix(types.ExprString(f.Recv.List[0].Type), "*")
			receiver = importPath + "." + receiver
			if isPointer {
				receiver = "*" + receiver
			}
			methods["("+receiver+")."+f.Name.Name] = true
		}
	}
	return methods
}

// newWithInternalType returns the current facts that mention an internal type, and whose subject no release has.
func newWithInternalType(released, current []string) []string {
	isReleased := map[string]bool{}
	for _, fact := range released {
		subject, _, _ := strings.Cut(fact, ": ")
		isReleased[subject] = true
	}
	var found []string
	for _, fact := range current {
		subject, property, _ := strings.Cut(fact, ": ")
		if !isReleased[subject] && internalType.MatchString(property) {
			found = append(found, fact)
		}
	}
	return found
}

func withoutInternalType(facts []string) []string {
	return slices.DeleteFunc(slices.Clone(facts), internalType.MatchString)
}

// TestNewWithInternalType adds names to a small module.
func TestNewWithInternalType(t *testing.T) {
	const (
		public   = "import \"m/internal/q\"\ntype Server struct{ q.Part }\nfunc Old(q.Table) {}\n"
		internal = "type Table struct{}\ntype Part struct{}\n"
	)
	released := apiFacts(t, smallModule(t, public, internal), nil)
	current := exportsOf(t, smallModule(t, public+`
func Public(*Server) int { return 0 }
func unexported(q.Table) {}
func Parameter(map[int][]q.Table) {}
func (*Server) Result() *q.Table { return nil }
type Options struct{ Size int; Field func() q.Table }
type Source interface{ Get() q.Table }
var Variable q.Table
// For dfs's own packages: a pointer receiver.
func (*Server) Own(q.Table) {}
// For dfs's own packages: a value receiver.
func (Options) Result() *q.Table { return nil }
// For dfs's own packages: no internal type.
func (*Server) Plain(int) {}
// Late has the mark too late. For dfs's own packages.
func (*Server) Late(q.Table) {}
// For dfs's own packages: no method.
func Function(q.Table) {}
`, internal+"// For dfs's own packages.\nfunc (*Part) Promoted(Table) {}\n")).describe(nil)
	check := func(what string, facts []string, want string) {
		var got []string
		for _, fact := range facts {
			subject, _, _ := strings.Cut(fact, ": ")
			got = append(got, strings.TrimPrefix(subject, "m/p."))
		}
		slices.Sort(got)
		if strings.Join(slices.Compact(got), " ") != want {
			t.Errorf("%s: %q, want %s", what, got, want)
		}
	}
	check("refused for an internal type", newWithInternalType(released, current.facts),
		"Function Options.Field Parameter Server.Late Server.Result Source Variable")
	check("refused for the comment", withoutInternalType(current.own), "Server.Plain")
	check("not offered", current.own, "Options.Result Server.Own Server.Plain Server.Promoted")
}
