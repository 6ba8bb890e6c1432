package fs

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"dfs/fs/layout"
	"dfs/internal/vocab/quota"
)

// The ledger forgets a tree that has lost its quota and seems empty. A label that arrived later would bring the tree
// back without the trees around it, and so escape their limits.
func TestAWalksLabelsAreDurableBeforeTheQuotaEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1<<20)
		walker, operator := w.mount(Options{}), w.mount(Options{})
		top, err := operator.Mkdir(ctx, nil, RootIno, "top", 0o755)
		operator.must(err)
		dir := top.Attr.Ino
		file, h := operator.create(dir, "file")
		operator.must(operator.Release(ctx, h))
		operator.must(operator.SetQuota(ctx, dir, quota.Amount{Files: 10}))
		walker.must(walker.do(ctx, func(ss *session) error {
			walk := labelWalk{dir: quotaDir{ss, uint64(dir)}}
			_, err := walk.labelPage(ctx)
			return err
		}))

		operator.must(operator.SetQuota(ctx, dir, quota.Amount{}))

		stored, err := layout.DecodeInode(uint64(file), w.disk.Block(layout.InodeAddr(uint64(file))))
		operator.must(err)
		if stored.Tree() != uint64(dir) {
			t.Errorf("the stored file has the label %+v, and the walk gave it the tree %d", stored.Quota, dir)
		}
	})
}

// The labels are too small for the log's bound in bytes, and small directories must not restart the count.
func TestAWalkKeepsFewLabelsPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const filesPerDir = 50
		w := newWorld(t, 1<<20)
		m := w.mount(Options{})
		var files []Ino
		for len(files) < 3*walkFlushEntries {
			dir, err := m.Mkdir(ctx, nil, RootIno, fmt.Sprint(len(files)), 0o755)
			m.must(err)
			for i := range filesPerDir {
				file, h := m.create(dir.Attr.Ino, fmt.Sprint(i))
				m.must(m.Release(ctx, h))
				files = append(files, file)
			}
		}
		m.must(m.SetQuota(ctx, RootIno, quota.Amount{Files: 1 << 20}))
		m.must(m.SyncMount(ctx))

		m.must(m.do(ctx, func(ss *session) error {
			walk := labelWalk{dir: quotaDir{ss, layout.RootIno}}
			return walk.run(ctx)
		}))

		pending := slices.DeleteFunc(files, func(file Ino) bool {
			stored, err := layout.DecodeInode(uint64(file), w.disk.Block(layout.InodeAddr(uint64(file))))
			m.must(err)
			return stored.Tree() == layout.RootIno
		})
		if len(pending) > walkFlushEntries {
			t.Errorf("%d labels are not durable, want at most %d", len(pending), walkFlushEntries)
		}
	})
}
