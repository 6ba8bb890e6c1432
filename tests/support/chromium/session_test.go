package chromium

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFindProgram(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, name := range []string{"second", "third"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		chosen, names, found, failure string
	}{
		{names: "first second third", found: "second"},
		{chosen: filepath.Join(dir, "third"), names: "second", found: "third"},
		{chosen: "mistyped", names: "second", failure: "DFS_CHROMIUM"},
		{names: "first", failure: "Install"},
	} {
		t.Setenv("DFS_CHROMIUM", c.chosen)
		path, err := findProgram("DFS_CHROMIUM", strings.Fields(c.names)...)
		if c.failure == "" && path != filepath.Join(dir, c.found) {
			t.Errorf("%+v: got %q, %v", c, path, err)
		}
		if c.failure != "" && (err == nil || !strings.Contains(err.Error(), c.failure)) {
			t.Errorf("%+v: got the error %v", c, err)
		}
	}
}
