package storage

import (
	"slices"
	"testing"

	"dfs/tests/support/expect"
)

// The settings name a disk that is in use, and the path of a forgotten one, which the node must not format.
func TestRememberKeepsThePathsOfTheSettings(t *testing.T) {
	data := t.TempDir()
	disks := []Location{{ID: 1, Path: "/mnt/one", Found: true}, {ID: 2, Path: "/mnt/missing"}}
	expect.NoError(t, Remember(data, "c", disks, []string{"/mnt/one", "/mnt/forgotten/"}))
	want := []record{{Path: "/mnt/forgotten"}, {Path: "/mnt/one", ID: 1, Cluster: "c"}, {Path: "/mnt/missing", ID: 2, Cluster: "c"}}
	if got := expect.Value(loadMemory(data)).records(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
