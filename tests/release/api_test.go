package release

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// documentedPackages are the packages that the manual offers to other programs.
var documentedPackages = []string{"dfs/admin", "dfs/posixclient"}

// ownMark begins the comment of an exported method that is not offered to other programs.
const ownMark = "For dfs's own packages"

func TestGoAPI(t *testing.T) {
	released := recorded(t, promised.Version+"/api.txt", func() []string {
		return exportsOf(t, promised.Source(t), documentedPackages...).describe(nil)
	})
	checkPromised(t, released, exportsOf(t, root, documentedPackages...).describe(released))
}

// exports is what some packages of a module export.
type exports struct {
	objects    map[string]types.Object // by names such as "dfs/admin.Status"
	ownMethods map[string]bool         // see ownMethodsIn
	inModule   map[string]bool         // by import path
}

// exportsOf compiles the public packages of the module in dir.
func exportsOf(t *testing.T, dir string, public ...string) exports {
	t.Helper()
	const columns = "{{.ImportPath}}\t{{.Export}}\t{{.Dir}}\t{{if and .Module .Module.Main}}{{join .GoFiles ` `}}{{end}}"
	args := []string{"list", "-buildvcs=false", "-export", "-deps", "-f", columns}
	list, err := output(dir, "go", append(args, public...)...)
	must(t, err)
	exportFiles, ownMethods, inModule := map[string]string{}, map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(list) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		exportFiles[fields[0]] = fields[1]
		inModule[fields[0]] = fields[3] != ""
		// Go's test cache does not see what go list reads. It does watch the files of a directory that the test lists.
		_, err := os.ReadDir(fields[2])
		must(t, err)
		for file := range strings.FieldsSeq(fields[3]) {
			maps.Copy(ownMethods, ownMethodsIn(t, fields[0], filepath.Join(fields[2], file)))
		}
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exportFiles[path])
	})
	objects := map[string]types.Object{}
	for _, path := range public {
		pkg, err := compiled.Import(path)
		must(t, err)
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				objects[path+"."+name] = pkg.Scope().Lookup(name)
			}
		}
	}
	return exports{objects, ownMethods, inModule}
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

// api collects the facts of a module's exported API.
//
// A type is known by its first public name in alphabetical order, wherever it is declared. A type that moves into an
// internal package and stays by alias therefore has the same facts. golang.org/x/exp/apidiff does not compare the
// members of such a type.
//
// A field or a result may have a type of another package of the module, without a public name. Such an exposed type may
// move and change its methods. Only its name and its fields are facts.
type api struct {
	exports
	names map[*types.TypeName]string
	facts []string
}

// describe derives the facts. If released is not nil, names that it does not mention are left out.
func (e exports) describe(released []string) []string {
	objects := maps.Clone(e.objects)
	if released != nil {
		subjects := map[string]bool{}
		for _, fact := range released {
			subject, _, _ := strings.Cut(fact, ": ")
			subjects[subject] = true
		}
		maps.DeleteFunc(objects, func(name string, _ types.Object) bool { return !subjects[name] })
	}
	a := api{exports: e, names: map[*types.TypeName]string{}}
	names := slices.Sorted(maps.Keys(objects))
	for _, name := range names {
		_, isType := objects[name].(*types.TypeName)
		if named, ok := types.Unalias(objects[name].Type()).(*types.Named); isType && ok && a.names[named.Obj()] == "" {
			a.names[named.Obj()] = name
		}
	}
	for _, name := range names {
		switch o := objects[name].(type) {
		case *types.Const:
			a.add(name, "const %s = %s", a.text(o.Type()), o.Val().ExactString())
		case *types.Var:
			a.add(name, "var %s", a.text(o.Type()))
		case *types.Func:
			a.add(name, "%s", a.text(o.Type()))
		case *types.TypeName:
			if named, ok := types.Unalias(o.Type()).(*types.Named); ok && a.names[named.Obj()] == name {
				a.addType(name, named)
				a.addMethods(name, named)
			} else {
				a.add(name, "type = %s", a.text(o.Type()))
			}
		}
	}
	return a.facts
}

func (a *api) add(subject, format string, args ...any) {
	a.facts = append(a.facts, subject+": "+fmt.Sprintf(format, args...))
}

func (a *api) addType(name string, named *types.Named) {
	params := a.typeParams(named.TypeParams())
	if s, ok := named.Underlying().(*types.Struct); ok {
		a.add(name, "type%s struct", params)
		for i := range s.NumFields() {
			if f := s.Field(i); f.Exported() {
				a.add(name+"."+f.Name(), "%s", a.field(f, s.Tag(i)))
			}
		}
	} else {
		a.add(name, "type%s %s", params, a.text(named.Underlying()))
	}
}

func (a *api) addMethods(name string, named *types.Named) {
	if types.IsInterface(named) {
		return // they are part of its type
	}
	for receiver, typ := range map[string]types.Type{"value": named, "pointer": types.NewPointer(named)} {
		for m := range types.NewMethodSet(typ).Methods() {
			if m.Obj().Exported() && !a.ownMethods[m.Obj().(*types.Func).Origin().FullName()] {
				a.add(name+"."+m.Obj().Name(), "%s method %s", receiver, a.text(m.Type()))
			}
		}
	}
}

// field includes the name in JSON, because some exported structs are also sent and printed as JSON.
func (a *api) field(f *types.Var, tag string) string {
	text := "field " + a.text(f.Type())
	if f.Embedded() {
		text = "embedded " + text
	}
	if name, _, _ := strings.Cut(reflect.StructTag(tag).Get("json"), ","); name != "" && name != f.Name() {
		text += " json=" + name
	}
	return text
}

// text spells a type without aliases and parameter names.
func (a *api) text(typ types.Type) string {
	switch typ := types.Unalias(typ).(type) {
	case *types.Basic:
		return types.Typ[typ.Kind()].Name() // byte is uint8
	case *types.Named:
		return a.name(typ) + a.list("[", slices.Collect(typ.TypeArgs().Types()), "]")
	case *types.TypeParam:
		return fmt.Sprintf("$%d", typ.Index())
	case *types.Pointer:
		return "*" + a.text(typ.Elem())
	case *types.Slice:
		return "[]" + a.text(typ.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", typ.Len(), a.text(typ.Elem()))
	case *types.Map:
		return "map[" + a.text(typ.Key()) + "]" + a.text(typ.Elem())
	case *types.Chan:
		arrows := map[types.ChanDir]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}
		return arrows[typ.Dir()] + a.text(typ.Elem())
	case *types.Signature:
		return "func" + a.signature(typ)
	case *types.Struct:
		var fields []string
		for i := range typ.NumFields() {
			fields = append(fields, typ.Field(i).Name()+" "+a.field(typ.Field(i), typ.Tag(i)))
		}
		return "struct{" + strings.Join(fields, "; ") + "}"
	case *types.Interface:
		if !typ.IsMethodSet() {
			return typ.String() // a constraint
		}
		var methods []string
		for m := range typ.Methods() {
			methods = append(methods, m.Name()+a.signature(m.Signature()))
		}
		return "interface{" + strings.Join(methods, "; ") + "}"
	}
	return typ.String()
}

// name adds the facts of an exposed type when it first meets that type.
func (a *api) name(named *types.Named) string {
	o := named.Obj()
	switch {
	case a.names[o] != "":
		return a.names[o]
	case o.Pkg() == nil:
		return o.Name()
	case !a.inModule[o.Pkg().Path()]:
		return o.Pkg().Path() + "." + o.Name()
	}
	name := "exposed." + o.Name()
	a.names[o] = name
	if isMessage := strings.Contains(o.Pkg().Path(), "/internal/wire/"); !isMessage {
		a.addType(name, named.Origin())
	}
	return name
}

func (a *api) signature(s *types.Signature) string {
	typesOf := func(tuple *types.Tuple) (list []types.Type) {
		for v := range tuple.Variables() {
			list = append(list, v.Type())
		}
		return list
	}
	params := a.list("", typesOf(s.Params()), "")
	if s.Variadic() {
		params += "..."
	}
	return a.typeParams(s.TypeParams()) + "(" + params + ")" + a.list(" (", typesOf(s.Results()), ")")
}

func (a *api) typeParams(params *types.TypeParamList) string {
	var constraints []types.Type
	for p := range params.TypeParams() {
		constraints = append(constraints, p.Constraint())
	}
	return a.list("[", constraints, "]")
}

// list spells types between brackets, and an empty list as nothing.
func (a *api) list(opening string, list []types.Type, closing string) string {
	if len(list) == 0 {
		return ""
	}
	texts := make([]string, len(list))
	for i, typ := range list {
		texts[i] = a.text(typ)
	}
	return opening + strings.Join(texts, ", ") + closing
}

// smallAPI describes the package m/p of a module that also has m/q.
func smallAPI(t *testing.T, public, other string, released []string) []string {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod": "module m\ngo 1.26\n", "p/p.go": "package p\nimport \"m/q\"\n" + public, "q/q.go": "package q\n" + other,
	} {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return exportsOf(t, dir, "m/p").describe(released)
}

// TestAPIComparison applies compatible and incompatible changes to a small module.
func TestAPIComparison(t *testing.T) {
	const (
		attr   = "type Attr struct{ Size int64 }\nfunc (Attr) Empty() bool { return true }\n"
		others = "type Store interface{ Get(name string) Attr }\nconst Limit = 8\nfunc Open(s Store) *q.State { return nil }\n"
		alias  = "type Attr = q.Moved\n"
		state  = "type State struct{ Term int; Next *State }\nfunc (State) Step() {}\nfunc Free() {}\n"
	)
	released := smallAPI(t, attr+others, state, nil)
	moved := state + strings.ReplaceAll(attr, "Attr", "Moved")
	edit := func(text, from, to string) string { return strings.Replace(text, from, to, 1) }
	for _, c := range []struct{ name, public, other, broken string }{
		{"moved behind an alias", alias + others, moved, ""},
		{"additions", edit(attr, "int64", "int64; List []int") + edit(others, "name", "path") + "type A = Attr", state, ""},
		{"exposed type got a public name", attr + others + "type State = q.State", state, ""},
		{"names of another package changed", attr + others, edit(edit(state, "Free", "Other"), "Step", "Go"), ""},
		{"field of an exposed type lost", attr + others, edit(state, "Term", "term"), "exposed.State.Term"},
		{"field changed behind an alias", alias + others, edit(moved, "int64", "int32"), "m/p.Attr.Size"},
		{"method lost behind an alias", alias + others, edit(moved, "Empty", "empty"), "m/p.Attr.Empty"},
		{"method no longer offered", edit(attr, "func", "// "+ownMark+"\nfunc") + others, state, "m/p.Attr.Empty"},
		{"receiver became a pointer", edit(attr, "(Attr)", "(*Attr)") + others, state, "m/p.Attr.Empty"},
		{"JSON name changed", edit(attr, "int64", "int64 `json:\"size\"`") + others, state, "m/p.Attr.Size"},
		{"interface grew", attr + edit(others, "Attr }", "Attr; Close() }"), state, "m/p.Store"},
		{"constant changed", attr + edit(others, "8", "9"), state, "m/p.Limit"},
		{"parameter added", attr + edit(others, "s Store", "s Store, more ...int"), state, "m/p.Open"},
	} {
		t.Run(c.name, func(t *testing.T) {
			changes := broken(released, smallAPI(t, c.public, c.other, released))
			if (len(changes) == 0) != (c.broken == "") {
				t.Fatalf("want a break of %q, got %q", c.broken, changes)
			}
			for _, change := range changes {
				if !strings.HasPrefix(change, "released: "+c.broken+": ") {
					t.Errorf("want a break of %s only, got %s", c.broken, change)
				}
			}
		})
	}
}
