package tidy

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestLinkedVersionExists: the linker ignores a -X for a variable that has moved.
func TestLinkedVersionExists(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	flag := regexp.MustCompile(`-X dfs/(\S+)\.(\w+)=`).FindStringSubmatch(string(makefile))
	declares := func(s source) bool {
		return path.Dir(s.path) == flag[1] && strings.Contains(s.text, "\nvar "+flag[2]+" string\n")
	}
	if flag == nil || !slices.ContainsFunc(sources(t), declares) {
		t.Errorf("the Makefile sets no version variable that exists: %q", flag)
	}
}
