package snaprestore

import (
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/space"
	"dfs/internal/vocab/quota"
	"dfs/pool/slot"
	"dfs/tests/support/expect"
)

// withFree returns the room of a cluster with so many free blocks in its store, which takes no more large files.
func withFree(storeBlocks, poolBlocks uint64) Room {
	const capacity = 1 << 14
	return Room{Cluster: space.Cluster{Store: space.Store{Capacity: capacity, Used: capacity - storeBlocks},
		Pool: space.Pool{Enabled: true, Writable: true, Available: poolBlocks}}}
}

func (w *world) checkRoom(old blockstore.View, opt Options, room Room) error {
	r, err := w.plan(old, opt)
	must(w.t, err)
	return r.CheckRoom(ctx, room)
}

func TestCopiesThatDoNotFitAreRefused(t *testing.T) {
	const albumBlocks = 6 * slot.PieceBlocks
	for remedy, mishap := range map[string]func(*world, *Options){
		"dfs upgrade status": func(w *world, opt *Options) {
			w.removeAll("/album")
			opt.Revives = false
		},
		"move them back": func(w *world, _ *Options) { w.rename("/album", "/trash/album") },
		"as in a trash": func(w *world, opt *Options) { // revival would not help
			w.rename("/album", "/trash/album")
			opt.Revives = false
		},
	} {
		t.Run(remedy, func(t *testing.T) {
			w, opt := roomyWorld(t), album
			old, _ := withAlbum(w)
			mishap(w, &opt)
			opt.Change = func(c Change) { t.Errorf("the check has reported %+v", c) }
			expect.Error(t, w.checkRoom(old, opt, withFree(1000, albumBlocks-1)), errors.KindNoSpace, remedy)
			must(t, w.checkRoom(old, opt, withFree(1000, albumBlocks)))
		})
	}
}

func TestRevivedFilesNeedRoomOnlyInTheStore(t *testing.T) {
	w := roomyWorld(t)
	old, _ := withAlbum(w)
	w.removeAll("/album")
	const storeBlocks = 6 + 3 + 2 // inodes, map pages and the note's data
	must(t, w.checkRoom(old, album, withFree(storeBlocks, 0)))
	tight := withFree(storeBlocks-1, 1000)
	expect.Error(t, w.checkRoom(old, album, tight), errors.KindNoSpace, "in the store")
	tight.StoreGrows = true
	must(t, w.checkRoom(old, album, tight))
}

func TestACopyNeedsNoRoomForAllocatedZeros(t *testing.T) {
	w := roomyWorld(t)
	w.writePooled("/download", 1, 1)
	h := w.open("/download")
	must(t, w.Allocate(ctx, nil, h, 0, 64<<20, 0))
	must(t, w.Release(ctx, h))
	old := w.snapshot()
	w.removeAll("/download")
	must(t, w.checkRoom(old, Options{Path: "/"}, withFree(1000, slot.PieceBlocks)))
}

func TestRestoreBeyondAQuotaIsRefused(t *testing.T) {
	w, opt := roomyWorld(t), album
	old, _ := withAlbum(w)
	w.removeAll("/album/one")
	w.writePooled("/album/two", 7, 3) // gives a piece back
	w.writePooled("/album/newer", 7, 1)
	const growth = 1 + slot.PieceBlocks
	check := func(q quota.Report) error { return w.checkRoom(old, opt, Room{Quotas: []quota.Report{q}}) }

	must(t, check(quota.Report{Path: "/album", LimitBytes: growth * quota.BlockSize, LimitFiles: 1}))
	must(t, check(quota.Report{Path: "/al", LimitBytes: 1}))
	for _, q := range []quota.Report{
		{Path: "/album", LimitBytes: growth * quota.BlockSize, UsedBytes: quota.BlockSize},
		{Path: "/", LimitFiles: 1, UsedFiles: 1},
	} {
		expect.Error(t, check(q), errors.KindQuota, "dfs quota set "+q.Path+" --")
	}
	opt.Delete = true // a tree that does not grow may be over its limit
	must(t, check(quota.Report{Path: "/album", LimitBytes: 1, UsedBytes: 1 << 20, LimitFiles: 1, UsedFiles: 9}))
}
