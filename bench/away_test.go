package main

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

func TestAGapCountsOnlyWholeFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const inPlace, rescued, cutShort, absent = 0, 1, 2, 3
		g := &gap{laptop: &box{name: "laptop"}, closed: []int{inPlace, rescued, cutShort, absent}}
		mnt := t.TempDir()
		put := func(folder string, n int, data []byte) {
			path := filepath.Join(mnt, folder, g.fileName(n))
			expect.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
			expect.WriteFile(t, path, string(data))
		}
		put("", inPlace, g.content(inPlace))
		put("", cutShort, g.content(cutShort)[:4096])
		put(filepath.Join(away.RescueFolder, "0", "today"), rescued, g.content(rescued))
		g.count(mnt)
		if g.lost != 2 || g.rescued != 1 {
			t.Errorf("%d files are lost and %d rescued, want 2 and 1", g.lost, g.rescued)
		}
		if row := reportGaps([]*gap{g})[0]; row.met {
			t.Errorf("this row counts as met: %+v", row)
		}
	})
}
