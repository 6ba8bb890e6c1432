package tree

import (
	"errors"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
)

func TestMain(m *testing.M) { harness.Main(m) }

var (
	must        = expect.NoError
	write       = expect.WriteFile
	wantContent = expect.Content
	wantNames   = expect.Names
)

// kinds has the flags of each kind of mount.
var kinds = map[string][]string{"full": nil, "thin": {"-o", "via"}}

// startCluster starts one node that believes the ids of thin clients.
func startCluster(t *testing.T) *harness.Cluster {
	machine.Need(t, machine.FUSE)
	return harness.Start(t, harness.Options{Nodes: 1, Args: []string{"--allow-ids", "all"}})
}

func wantError(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: got %v, want %v", what, err, want)
	}
}
