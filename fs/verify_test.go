package fs

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"dfs/fs/layout"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool/filemap"
	"dfs/wal"
)

// flipTree is a laptop with a directory in blocks, a file in the store and one in the pool.
type flipTree struct {
	*laptop
	wide, plain, pooled Ino
	reports             atomic.Int32
}

func newFlipTree(t *testing.T) *flipTree {
	w := newWorld(t, 1<<20)
	w.disk.EnablePool(1 << 20)
	f := &flipTree{laptop: newLaptop(w, Options{})}
	f.opts.Failed = func(selfcheck.Failure) { f.reports.Add(1) }
	f.wide = f.mkdirAs(root, RootIno, "wide", 0o755)
	for i := range 20 {
		f.saveAs(root, f.wide, wideName(i), "x")
	}
	f.plain = f.saveAs(root, RootIno, "plain", bigContent)
	f.pooled = f.saveAs(root, RootIno, "pooled", strings.Repeat("p", 2*pieceBytes))
	f.rescued() // waits for the move
	return f
}

func wideName(i int) string { return fmt.Sprintf("%0200d", i) }

func (f *flipTree) inode(ino Ino) *layout.Inode { return f.cur.Load().nodes.peekInode(uint64(ino)) }

// redirect makes an entry lead to the file plain, if the bytes have that name.
func (f *flipTree) redirect(entries []byte, name string) {
	const entryHeader = 20
	if at := bytes.Index(entries, []byte(name)); at >= 0 {
		binary.LittleEndian.PutUint64(entries[at-entryHeader:], uint64(f.plain))
	}
}

func (f *flipTree) flipPointer() {
	f.cur.Load().cache.Each(uint64(f.pooled), func(block uint64, data []byte, _ wal.Gen) {
		if filemap.IsPage(block) {
			data[8] ^= 2
		}
	})
}

// commit is an operation on one inode.
func (f *flipTree) commit(ino Ino, change func(*tx, *node)) error {
	ss := f.cur.Load()
	return ss.nodes.withInode(ctx, exclusive(uint64(ino)), func(n *node, _ *layout.Inode) error {
		t := ss.newTx()
		defer t.done()
		t.edit(n)
		change(t, n)
		return t.commit(ctx)
	})
}

// commitFlipped flips a bit in an operation's copy of a block.
func (f *flipTree) commitFlipped(ino Ino, block uint64, off int) error {
	return f.commit(ino, func(t *tx, n *node) {
		data, err := t.vdisk(ctx, n).Get(block)
		f.must(err)
		data = bytes.Clone(data)
		data[off] ^= 1
		t.vdisk(ctx, n).Put(block, data)
	})
}

func (f *flipTree) contents() map[string]string {
	all := map[string]string{}
	for path, ino := range f.files(RootIno) {
		all[path] = f.contentsOf(ino)
	}
	return all
}

// flips damage the mount's memory, and then make the call that would spread the damage.
var flips = map[string]func(f *flipTree) error{
	"cached count of entries": func(f *flipTree) error {
		f.inode(RootIno).Dir.Entries ^= 4
		_, err := f.Mkdir(ctx, root, RootIno, "new", 0o755)
		return err
	},
	"cached inline entry": func(f *flipTree) error {
		f.redirect(f.inode(RootIno).Inline, "pooled")
		return f.Unlink(ctx, root, RootIno, "pooled")
	},
	"cached entry in a block": func(f *flipTree) error {
		f.cur.Load().cache.Each(uint64(f.wide), func(_ uint64, data []byte, _ wal.Gen) { f.redirect(data, wideName(7)) })
		return f.Unlink(ctx, root, f.wide, wideName(7))
	},
	"cached size": func(f *flipTree) error {
		f.inode(f.plain).Size ^= 1 << 14
		_, err := f.GetAttr(ctx, root, f.plain)
		return err
	},
	"cached size in a lookup of a busy file": func(f *flipTree) error {
		f.inode(f.plain).Size ^= 1 << 14
		n := f.cur.Load().nodes.peek(uint64(f.plain))
		synctest.Wait()
		if !n.lk.tryLock(true) {
			f.t.Fatal("the file is in use")
		}
		defer n.lk.unlock(true)
		_, err := f.Lookup(ctx, root, RootIno, "plain")
		return err
	},
	"cached size without the lock": func(f *flipTree) error {
		f.inode(f.plain).Size ^= 1 << 14
		_, err := f.cur.Load().loadLoose(ctx, uint64(f.plain), 0)
		return err
	},
	"cached inode with attributes": func(f *flipTree) error {
		f.must(f.SetXattr(ctx, root, f.plain, "user.a", []byte("value"), 0))
		f.inode(f.plain).Mode ^= 2
		_, err := f.GetAttr(ctx, root, f.plain)
		return err
	},
	"cached pointer that is read": func(f *flipTree) error {
		f.flipPointer()
		_, err := f.cur.Load().nodes.peek(uint64(f.pooled)).data.Pointer(ctx, 0)
		return err
	},
	"cached pointer that is freed": func(f *flipTree) error {
		f.flipPointer()
		return f.Unlink(ctx, root, RootIno, "pooled")
	},
	"inode during an operation": func(f *flipTree) error {
		return f.commit(f.plain, func(*tx, *node) { f.inode(f.plain).UID ^= 1 })
	},
	"changed pointer":          func(f *flipTree) error { return f.commitFlipped(f.pooled, filemap.Base, 8) },
	"changed count of entries": func(f *flipTree) error { return f.commitFlipped(f.wide, 0, 6) },
	"address of a write": func(f *flipTree) error {
		return f.commit(f.pooled, func(t *tx, _ *node) { t.op.Write(layout.DataAddr(uint64(f.plain), 0), 0, []byte("!")) })
	},
	"address of a trim": func(f *flipTree) error {
		a := layout.InodeAddr(uint64(f.plain))
		return f.commit(f.pooled, func(t *tx, _ *node) { t.op.Trim(wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1}) })
	},
}

func TestFlipEndsTheSessionAndChangesNothing(t *testing.T) {
	for name, flip := range flips {
		for _, origin := range []string{"written", "read"} {
			t.Run(name+"/"+origin, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFlipTree(t)
					if origin == "read" {
						f.fence()
						f.comeBack()
					}
					before := f.contents()
					synctest.Wait() // or a prefetch may find the flip first
					want(t, "the call", flip(f), syscall.EIO)
					synctest.Wait()
					if f.Live() || f.reports.Load() != 1 {
						t.Errorf("%d reports; the session lives: %v", f.reports.Load(), f.Live())
					}
					f.fence()
					wantFiles(t, f.comeBack(), nil)
					f.w.fsck()
					wantFiles(t, f.contents(), before)
				})
			})
		}
	}
}

func TestUnsentFilesAreRescuedAsSuspect(t *testing.T) {
	for field, flip := range map[string]func(*layout.Inode){
		"size":       func(in *layout.Inode) { in.Size = 0 },
		"flag":       func(in *layout.Inode) { in.Flags ^= layout.FlagInline },
		"link count": func(in *layout.Inode) { in.Nlink ^= 1 },
	} {
		for place, content := range map[string]string{"inline": "short", "blocks": bigContent} {
			t.Run(field+"/"+place, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFlipTree(t)
					f.leave()
					ino, h := f.create(RootIno, "report.odt")
					f.write(h, content, 0)
					flip(f.inode(ino))
					_, err := f.Write(ctx, h, []byte("more"), 0, WriteOptions{})
					want(t, "the write", err, syscall.EIO)
					f.fence()
					wantFiles(t, f.comeBack(), map[string]string{"report (suspect).odt": content})
					want(t, "the close", f.Flush(ctx, h, 0), syscall.EIO)
				})
			})
		}
	}
}

func TestChangedFileStaysSuspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlipTree(t)
		f.forget(f.plain)
		f.leave()
		f.must(f.Rename(ctx, root, RootIno, "plain", RootIno, "moved", 0))
		want(t, "the call", flips["cached size"](f), syscall.EIO)
		f.fence()
		f.asRival(func(m *mount) { m.must(m.Unlink(ctx, root, RootIno, "plain")) })
		wantFiles(t, f.comeBack(), map[string]string{"moved (changed meanwhile, suspect)": strings.Repeat("\x00", len(bigContent))})
	})
}

func TestQueuedWritesStayBehindAfterAFailedCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlipTree(t)
		film := strings.Repeat("f", 8*pieceBytes+pieceBytes/2)
		_, h := f.create(RootIno, "film")
		f.write(h, film, 0)
		synctest.Wait()
		if f.cur.Load().queue.Bytes() == 0 {
			t.Fatal("no write waits in the queue")
		}
		want(t, "the call", flips["cached size"](f), syscall.EIO)
		f.fence()
		wantFiles(t, f.comeBack(), map[string]string{"film (suspect)": film})
	})
}

func TestChangeBesideAFailedCheckIsNotAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlipTree(t)
		ss := f.cur.Load()
		want(t, "the call", flips["cached size"](f), syscall.EIO)
		want(t, "the reply to a change", ss.answer(ctx, true), syscall.EIO)
		f.fence()
	})
}

func TestStoredDamageDoesNotBlameTheMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFlipTree(t)
		f.fence()
		const linkCount, liveEntries = 28, 6
		d, bucket := damagedTree{world: f.w}, layout.DataAddr(uint64(f.wide), 0)
		d.overwriteInode(uint64(f.plain), linkCount, "\x00")
		d.apply(wal.Record{Ranges: []wal.Range{
			{Addr: layout.DataAddr(uint64(f.pooled), filemap.Base), Off: 8, Data: []byte{0xff}},
			{Addr: bucket, Off: liveEntries, Data: []byte{f.w.disk.Block(bucket)[liveEntries] + 1}},
		}})
		f.resume(-1, 0)

		want(t, "an unlink that would leave an invalid count", f.Unlink(ctx, root, RootIno, "plain"), syscall.EIO)
		f.withOpen(f.pooled, func(h Handle) {
			_, err := f.Read(ctx, h, make([]byte, 1), 0, ReadOptions{})
			want(t, "a read through the damaged pointer", err, syscall.EIO)
		})
		f.must(f.Unlink(ctx, root, RootIno, "pooled"))
		want(t, "a change of the damaged directory block", f.commitFlipped(f.wide, 0, blockSize-1), 0)
		f.must(f.SyncAll(ctx))
		if f.reports.Load() != 0 || f.contentsOf(f.plain) != bigContent {
			t.Errorf("%d reports, or the file has changed", f.reports.Load())
		}
	})
}
