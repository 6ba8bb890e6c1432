package fs

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// The fake store gives KindCorrupt only to a reader that the real one would not keep waiting.
func TestDataThatNoReplicaHasFailsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rotten, blocks = 50, 100
		w := newWorld(t, 1<<20)
		a, b := w.mount(Options{}), w.mount(Options{})
		ino, h := b.create(RootIno, "f")
		b.write(h, strings.Repeat("x", blocks*blockSize), 0)
		b.must(b.SyncAll(ctx))
		w.disk.Rot(layout.DataAddr(uint64(ino), rotten))
		h, _, err := a.Open(ctx, root, ino, syscall.O_RDONLY)
		a.must(err)
		for block := range uint64(blocks) {
			_, err := a.Read(ctx, h, make([]byte, blockSize), block*blockSize, ReadOptions{})
			if block != rotten {
				a.must(err)
			} else if !errors.Is(err, errors.KindCorrupt) {
				t.Errorf("the read has waited: %v", err)
			}
		}
	})
}
