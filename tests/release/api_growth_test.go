package release

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
)

// internalType matches a type that programs outside dfs cannot name, as api.name spells it.
var internalType = regexp.MustCompile(`\binternal\.\w`)

// TestNewAPIHasNoInternalTypes keeps the public API from growing by accident. A name with an internal type in its
// signature is of no use outside dfs, but a release would promise that name for ever.
func TestNewAPIHasNoInternalTypes(t *testing.T) {
	var released []string
	for _, r := range harness.Releases {
		facts := recorded(t, r.Version+"/api.txt", func() []string { return apiFacts(t, r.Source(t), nil) })
		released = append(released, facts...)
	}
	for _, fact := range newWithInternalType(released, apiFacts(t, root, nil)) {
		t.Errorf("a new exported name has an internal type; unexport the name, or move it below internal:\n%s", fact)
	}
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

// TestNewWithInternalType adds names to a small module.
func TestNewWithInternalType(t *testing.T) {
	const releasedText = "package p\nimport \"m/internal/q\"\ntype Server struct{}\nfunc Old(q.Table) {}\n"
	facts := func(t *testing.T, added string) []string {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"go.mod":          "module m\ngo 1.26\n",
			"p/p.go":          releasedText + added,
			"internal/q/q.go": "package q\ntype Table struct{}\n",
		} {
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
		return apiFacts(t, dir, nil)
	}
	released := facts(t, "")
	current := facts(t, `
func Public(*Server) int { return 0 }
func unexported(q.Table) {}
func Parameter(map[int][]q.Table) {}
func (*Server) Result() *q.Table { return nil }
type Options struct{ Size int; Field func() q.Table }
type Source interface{ Get() q.Table }
var Variable q.Table
`)
	var got []string
	for _, fact := range newWithInternalType(released, current) {
		subject, _, _ := strings.Cut(fact, ": ")
		got = append(got, strings.TrimPrefix(subject, "m/p."))
	}
	want := []string{"Options.Field", "Parameter", "Server.Result", "Source", "Variable"}
	if !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
}
