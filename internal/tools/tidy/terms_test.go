package tidy

import (
	"go/ast"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// definedTerm matches the first cell of a row, and a term in italics that a row defines in passing.
var definedTerm = regexp.MustCompile(`(?m)^\| ([^|]+) \||\*([^*|]+)\*`)

// definedTwice returns the terms that the tables of these pages define more than once.
func definedTwice(pages ...string) (twice []string) {
	seen := map[string]bool{}
	for _, page := range pages {
		_, rows, _ := strings.Cut(page, "| --- | --- |")
		for _, match := range definedTerm.FindAllStringSubmatch(rows, -1) {
			term := strings.ToLower(match[1] + match[2])
			if seen[term] {
				twice = append(twice, term)
			}
			seen[term] = true
		}
	}
	return twice
}

func TestNoTermIsDefinedTwice(t *testing.T) {
	var pages []string
	for _, text := range documents(t, "docs/internals/terms.md", "docs/reference/glossary.md") {
		pages = append(pages, text)
	}
	if twice := definedTwice(pages...); len(pages) != 2 || len(twice) > 0 {
		t.Errorf("%d pages define these terms twice: %q", len(pages), twice)
	}

	const title = "| term | meaning |\n| --- | --- |\n"
	got := definedTwice(title+"| node | a *member* |\n| slot | a place |\n", title+"| Member | x |\n| slot | y |\n")
	if want := []string{"member", "slot"}; !slices.Equal(got, want) {
		t.Errorf("defined twice: %q, want %q", got, want)
	}
}

// homes lists words that invite a second meaning. Only the given directories may name a type or a package by such a
// word alone; see under for their form.
var homes = map[string][]string{
	"allowance": {"fs/internal/allowance"},
	"ballast":   {"internal/space/diskspace"},
	"barrier":   {"lockserver"},
	"floor":     nil,
	"hold":      {"blockstore/raftstore/internal/applier", "lockserver"}, // apply hold, lock hold
	"ledger":    {"internal/vocab/quota"},
	"manifest":  {"internal/ops/backup/repo/format", "blockstore/raftstore/internal/replsync"}, // and Raft manifest
	"roster":    {"internal/auth/roster"},
	"share":     {"cmd/dfs", "internal/cli/devcluster", "internal/ops/systemd"},
	"window":    {"blockstore/device/internal/window", "internal/base/progress"},
}

func TestTermsNameOneThing(t *testing.T) {
	for _, s := range sources(t) {
		if s.test || s.generated || under(s.path, []string{"tests", "bench"}) {
			continue
		}
		names := []string{s.file.Name.Name}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				names = append(names, spec.Name.Name)
			}
			return true
		})
		for _, name := range names {
			if home, taken := homes[strings.ToLower(name)]; taken && !under(path.Dir(s.path), home) {
				t.Errorf("%s: the name %s has another meaning; see docs/internals/terms.md", s.path, name)
			}
		}
	}
}
