package tree

import (
	"errors"
	"os"
	"slices"
	"testing"

	"dfs/internal/testing/machine"
	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

// kinds has the flags of each kind of mount.
var kinds = map[string][]string{"full": nil, "thin": {"-o", "via"}}

// startCluster starts one node that believes the ids of thin clients.
func startCluster(t *testing.T) *harness.Cluster {
	machine.Need(t, machine.FUSE)
	return harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--allow-ids", "all"}})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	must(t, os.WriteFile(path, []byte(content), 0o644))
}

func wantContent(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s has %.40q, %v; want %.40q", path, got, err, want)
	}
}

func wantNames(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s lists %q, %v; want %q", dir, got, err, want)
	}
}
