package backup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

type duRow struct {
	Path         string
	Bytes, Files int64
	Held         int64 `json:"held_bytes"`
	Removed      bool
}

type freedSpace struct {
	Store int64 `json:"store_bytes"`
	Pool  int64 `json:"pool_bytes"`
}

// wantDu compares the rows, with their sizes in whole MiB.
func wantDu(t *testing.T, c *testcluster.Cluster, want []duRow, args ...string) {
	t.Helper()
	rows := testcluster.Query[[]duRow](t, c, append([]string{"du"}, args...)...)
	for i := range rows {
		rows[i].Bytes >>= 20
		rows[i].Held >>= 20
	}
	if !slices.Equal(rows, want) {
		t.Errorf("du %v:\n got %+v\nwant %+v", args, rows, want)
	}
}

func TestWhereTheSpaceWent(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Plain: true, Nodes: 1, NoPool: true})
	m := c.Mount()
	write := func(name string, mebibytes int) {
		must(t, os.MkdirAll(filepath.Dir(m.Path(name)), 0o755))
		must(t, os.WriteFile(m.Path(name), bytes.Repeat([]byte{1}, mebibytes<<20), 0o644))
	}
	write("home/old/deep/film", 4)
	write("home/edited", 1)
	write("home/moved", 2)
	wantDu(t, c, []duRow{{"/", 7, 3, 0, false}}, "--depth", "0")
	c.Run("snapshot", "create", "a")
	write("home/edited", 1)
	c.Run("snapshot", "create", "b")
	must(t, os.RemoveAll(m.Path("home/old")))
	write("odd\x1b\n/linked", 1)
	must(t, os.Link(m.Path("odd\x1b\n/linked"), m.Path("odd\x1b\n/again")))
	must(t, os.Rename(m.Path("home/moved"), m.Path("odd\x1b\n/moved")))
	harness.Eventually(t, time.Minute, "the film to be freed", func() bool {
		return testcluster.Query[freedSpace](t, c, "snapshot", "space", "a", "b").Store>>20 == 5
	})
	c.Run("snapshot", "create", "c")

	home, old := duRow{"/home", 1, 1, 5, false}, duRow{"/home/old", 0, 0, 4, true}
	all := []duRow{{"/", 4, 3, 5, false}, home, old, {"/odd\x1b\n", 3, 2, 0, false}}
	wantDu(t, c, all)
	wantDu(t, c, []duRow{home, old}, "--top", "1", "home/")
	wantText(t, c.Run("du", c.Addresses()), `/odd\x1b\n`)
	for _, s := range testcluster.Query[[]admin.Snapshot](t, c, "snapshot", "ls")[:2] {
		got := testcluster.Query[freedSpace](t, c, "snapshot", "space", s.Name)
		if got != (freedSpace{Store: int64(s.HeldBytes)}) {
			t.Errorf("%+v would free %+v", s, got)
		}
	}
	wantText(t, c.Run("snapshot", "space", "c", "a", "a"), "removing a, c would free 1.0 MiB")
	c.Refuses(t, `there is no snapshot "d"`, "snapshot", "space", "a", "d")
	c.Refuses(t, "without the mount point", "du", "/mnt/absent")
	c.Refuses(t, "not a directory", "du", "/home/edited")

	client, err := admin.Dial(t.Context(), []string{c.Addresses()}, admin.Options{})
	must(t, err)
	defer client.Close()
	for i := 3; i < blockstore.SnapshotsMax; i++ {
		_, err := client.CreateSnapshot(t.Context(), fmt.Sprint(i))
		must(t, err)
	}
	wantDu(t, c, all) // without room for a temporary snapshot
}
