package tidy

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// deleting matches the usual ways to tell a user to destroy files or a disk's contents.
var deleting = regexp.MustCompile(`(do not |never )?\b(rm -r\w*|wipefs|(wipe|erase|empty) (it|its|them|the|that|each|a)\b|` +
	`(delete|remove) (it[,;.]|that[,;.]|(the|that) (file|directory)\b))`)

// reasonsToDelete says, for each such phrase in a file, why moving aside will not do.
var reasonsToDelete = map[string]string{
	"admin/internal/verdict/commands.go: remove it,":           "a snapshot cannot move; the text says what is lost",
	"admin/internal/verdict/encryption_warnings.go: wipe the":  "old plaintext must go",
	"cmd/dfs/files.go: rm -r":                                  "an example of that command",
	"cmd/dfs/node_command.go: wipe the":                        "the CA's key must go, once the cluster is healthy",
	"docs/guides/cluster.md: erase a":                          "the reader wants that, and is told what to check first",
	"docs/guides/cluster.md: wipe the":                         "the CA's key must go, once the cluster is healthy",
	"docs/guides/disks.md: wipe it":                            "old plaintext must go",
	"docs/guides/encryption.md: wipe each":                     "old plaintext must go",
	"docs/guides/moving.md: erase the":                         "the reader leaves dfs, has copied the files out, and is warned",
	"docs/guides/moving.md: rm -r":                             "it follows a synced copy or hard links, or the reader leaves dfs",
	"docs/guides/moving.md: rm -rf":                            "the reader leaves dfs, and only some boxes have the shares' directory",
	"docs/guides/snapshots.md: rm -r":                          "the removal that the example's diff shows",
	"fs/internal/rescue/interlock_sources.go: remove the file": "the user has asked for that; the text says what is lost",
	"cmd/dfs/cli/doctor/encryption.go: wipe it":                "swap holds nothing that lasts",
	"cmd/dfs/cli/workload/tree.go: rm -rf":                     "the name of a benchmark",
	"internal/client/enrol/attempt.go: delete it;":             "its keys were never used",
	"share/davd/cookies.go: remove the file":                   "the login has ended, and must not come back",
}

// deletions returns the advice to delete that text has. Warnings against it do not count.
func deletions(text string) (found []string) {
	text = strings.ToLower(strings.Join(strings.Fields(text), " "))
	for _, match := range deleting.FindAllStringSubmatch(text, -1) {
		if match[1] == "" {
			found = append(found, match[2])
		}
	}
	return found
}

// stringsOf returns a file's strings, with a bar after each. The parts of a sum count as one string.
func stringsOf(file *ast.File) string {
	var text strings.Builder
	continued := map[token.Pos]bool{} // the ends of left operands
	ast.Inspect(file, func(n ast.Node) bool {
		if sum, ok := n.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
			continued[sum.X.End()] = true
		}
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			value, _ := strconv.Unquote(literal.Value) // the parser has checked it
			text.WriteString(value)
			if !continued[literal.End()] {
				text.WriteString("|")
			}
		}
		return true
	})
	return text.String()
}

func TestAdviceToDeleteHasAReason(t *testing.T) {
	texts := map[string]string{}
	for path, text := range documents(t, "README.md", "docs/guides/*.md") {
		texts[strings.TrimPrefix(filepath.ToSlash(path), root+"/")] = text
	}
	for _, s := range sources(t) {
		if !s.test && !s.generated && !under(s.path, []string{"tests", "bench"}) {
			texts[s.path] = stringsOf(s.file)
		}
	}
	found := map[string]bool{}
	for path, text := range texts {
		for _, phrase := range deletions(text) {
			found[path+": "+phrase] = true
		}
	}
	for place := range found {
		if reasonsToDelete[place] == "" {
			t.Errorf("%q: what is lost if the diagnosis is wrong? Advise to move aside (see internal/base/advice), "+
				"or give the reason in reasonsToDelete", place)
		}
	}
	for place := range reasonsToDelete {
		if !found[place] {
			t.Errorf("%q is gone: take it out of reasonsToDelete", place)
		}
	}
}

func TestDeletions(t *testing.T) {
	got := deletions("Empty the\ndirectory, or run rm -rf x; remove that, but do not erase it. Use an empty directory.")
	if want := []string{"empty the", "rm -rf", "remove that,"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
