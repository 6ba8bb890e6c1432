package diskuse_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"dfs/backup/online"
	"dfs/blockstore"
	"dfs/fs/fsimage/logical"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
	"dfs/recovery/diskuse"
	"dfs/tests/support/accounttest"
	"dfs/tests/support/expect"
)

var must = expect.NoError

// meter counts the listings of the chunk map.
type meter struct {
	blockstore.SnapshotReader
	// shortPages halves each page.
	shortPages           bool
	walks, diffs, ranges int
}

func (m *meter) Changes(ctx context.Context, from, to blockstore.View, after *blockstore.ChunkID,
) ([]blockstore.Change, *blockstore.ChunkID, error) {
	m.walks++
	return m.SnapshotReader.Changes(ctx, from, to, after)
}

func (m *meter) Diff(ctx context.Context, q blockstore.DiffQuery) (blockstore.DiffPage, error) {
	m.diffs++
	m.ranges += len(q.Ranges)
	if len(q.Ranges) == 0 {
		m.walks++
	}
	page, err := m.SnapshotReader.Diff(ctx, q)
	if err != nil || !m.shortPages || len(page.Changes) == 0 {
		return page, err
	}
	page.Next = new(page.Changes[len(page.Changes)/2].ChunkID)
	page.Changes = slices.DeleteFunc(page.Changes, func(c blockstore.IntervalChange) bool { return c.Compare(*page.Next) > 0 })
	return page, nil
}

// agedStore returns a store with edits, removals, moves and links between its snapshots, and the last snapshot.
func agedStore(t *testing.T) (meter, blockstore.View) {
	c := accounttest.Start(t, "anna")
	accounttest.Write(t, c.Homes, "/small/file", "/other/file")
	var last blockstore.View
	for night := range 6 {
		dir, before := fmt.Sprint("/tree/", night), fmt.Sprint("/tree/", night-1)
		must(t, c.Homes.MkdirAll(dir+"/deep", 0o700))
		for _, name := range []string{"/small/file", dir + "/deep/removed", dir + "/moved", dir + "/linked"} {
			must(t, c.Homes.WriteFile(name, slices.Repeat([]byte{1}, 8192), 0o600))
		}
		if night > 0 {
			must(t, c.Homes.Rename(before+"/moved", fmt.Sprint("/other/", night)))
			must(t, c.Homes.Link(before+"/linked", dir+"/again"))
			must(t, c.Homes.RemoveAll(before+"/deep"))
		}
		taken, err := c.Admin.CreateSnapshot(t.Context(), fmt.Sprint("night", night))
		must(t, err)
		last = blockstore.View(taken.Index)
	}
	source, disconnect, err := online.Connector(c.Target)(t.Context())
	must(t, err)
	t.Cleanup(disconnect)
	return meter{SnapshotReader: source.Reader}, last
}

func rowsOf(t *testing.T, r blockstore.SnapshotReader, top string, now blockstore.View) (rows []string) {
	t.Helper()
	dirs, err := diskuse.Directories(t.Context(), logical.Store{Reader: r}, top, now)
	must(t, err)
	for _, d := range dirs {
		rows = append(rows, fmt.Sprintf("%s: size %d, held %d, files %d, removed %t",
			d.Path(), d.Size, d.Held, d.Files, d.Removed))
	}
	return rows
}

func TestDirectories(t *testing.T) {
	unused, now := agedStore(t)
	t.Run("a folder costs only its own chunks", func(t *testing.T) {
		for _, v := range []blockstore.View{now, blockstore.Live} {
			m := unused
			want := []string{account.Root + "/small: size 4, held 15, files 1, removed false"}
			if got := rowsOf(t, &m, account.Root+"/small", v); !slices.Equal(got, want) {
				t.Errorf("view %d: got %q, want %q", v, got, want)
			}
			if m.walks > 0 || m.diffs > 2 || m.ranges > 4 {
				t.Errorf("view %d: %d walks of the map, and %d requests for %d ranges", v, m.walks, m.diffs, m.ranges)
			}
		}
	})
	t.Run("the root costs one walk", func(t *testing.T) {
		m := unused
		if rows := rowsOf(t, &m, "/", now); len(rows) < 12 || m.walks != 1 {
			t.Errorf("%d walks of the map give %q", m.walks, rows)
		}
	})
	t.Run("short pages give the same rows", func(t *testing.T) {
		for _, top := range []string{"/", account.Root, account.Root + "/tree", account.Root + "/other"} {
			want := rowsOf(t, unused.SnapshotReader, top, now)
			m := unused
			m.shortPages = true
			if got := rowsOf(t, &m, top, now); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
	t.Run("a folder has the same rows as in the walk from the root", func(t *testing.T) {
		all := rowsOf(t, unused.SnapshotReader, "/", now)
		for _, row := range rowsOf(t, unused.SnapshotReader, account.Root, now) {
			if !slices.Contains(all, row) {
				t.Errorf("%q is not among %q", row, all)
			}
		}
	})
	t.Run("bad queries", func(t *testing.T) { testBadQueries(t, unused.SnapshotReader, now) })
}

func testBadQueries(t *testing.T, lister blockstore.SnapshotReader, now blockstore.View) {
	good := []blockstore.Interval{{To: now}}
	for name, q := range map[string]blockstore.DiffQuery{
		"no interval":        {},
		"too many intervals": {Intervals: slices.Repeat(good, blockstore.DiffIntervalsMax+1)},
		"an empty interval":  {Intervals: []blockstore.Interval{{From: now, To: now}}},
		"a reversed range":   {Intervals: good, Ranges: []blockstore.ChunkRange{{First: 1}}},
		"an overlap":         {Intervals: good, Ranges: []blockstore.ChunkRange{{Last: 1}, {First: 1, Last: 2}}},
	} {
		if _, err := lister.Diff(t.Context(), q); !errors.Is(err, errors.KindInvalid) {
			t.Errorf("%s gives %v", name, err)
		}
	}
	missing := blockstore.DiffQuery{Intervals: []blockstore.Interval{{To: now}, {From: now - 1, To: now}}}
	if _, err := lister.Diff(t.Context(), missing); !errors.Is(err, errors.KindStale) {
		t.Errorf("a missing snapshot gives %v", err)
	}
}
