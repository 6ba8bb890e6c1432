package fs

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/lockserver"
	"dfs/wal"
)

// format makes the superblock and the root directory, in one record, if the store
// holds no file system; the lock of the root's inode guards it. A store of another or newer format is refused.
func (ss *session) format(ctx context.Context) (err error) {
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	defer func() {
		// A refused session is abandoned. The running restore needs this lock, and would wait for the session's lease.
		if errors.Is(err, errors.KindBusy) {
			_ = ss.be.Clerk.GiveBack(bctx, lockserver.LockID(layout.RootIno))
		}
	}()
	damaged := repair{ss: ss} // reads what may not decode
	if ss.s.opts.ForRepair {
		return damaged.checkFormat(bctx)
	}
	if err := ss.checkFormat(bctx); !errors.Is(err, errors.KindNotExist) {
		return err
	}
	var p pins
	if err := ss.nodes.lock(bctx, &p, exclusive(layout.RootIno)); err != nil {
		return err
	}
	defer p.unlock()
	if err := ss.readSuper(bctx, p.of(layout.RootIno)); !errors.Is(err, errors.KindNotExist) {
		return err
	}
	if b, err := damaged.readStored(bctx, p.of(layout.RootIno).id(), layout.InodeAddr(layout.RootIno)); err != nil {
		return err
	} else if b.present {
		return errors.New(errors.KindCorrupt, "the store has a root directory, but no superblock; run dfs fsck")
	}
	super := layout.Super{Made: layout.TimeOf(ss.s.opts.Now()), RootMade: true}
	if _, err := rand.Read(super.UUID[:]); err != nil {
		return err
	}
	ss.fileSystem = super.UUID
	o := &ss.s.opts
	root := &layout.Inode{Ino: layout.RootIno, Mode: syscall.S_IFDIR | o.RootMode, UID: o.RootUID, GID: o.RootGID}
	root.NewDir(layout.RootIno, randomSeed())
	root.Atime, root.Mtime, root.Ctime, root.Btime = super.Made, super.Made, super.Made, super.Made
	t := ss.newTx()
	defer t.done()
	t.create(p.of(layout.RootIno), root)
	t.kind = txUnchecked
	t.delta++
	t.op.Ranges = append(t.op.Ranges, wal.Range{Addr: layout.SuperAddr(), Data: super.Encode()})
	if err := t.commit(bctx); err != nil {
		return err
	}
	return ss.flush(bctx, t.gen)
}

// checkFormat returns nil if the store holds a file system that this program can use, KindNotExist if it holds none.
func (ss *session) checkFormat(ctx context.Context) error {
	return ss.nodes.do1(ctx, shared(layout.RootIno), func(root *node) error { return ss.readSuper(ctx, root) })
}

// readSuper needs the root's lock. It saves a round trip if the superblock has come with the grant.
func (ss *session) readSuper(ctx context.Context, root *node) (err error) {
	index := ss.nodes.minIndex(root.id())
	ss.nodes.superIndex.Store(index)
	block := ss.prefetch.BroughtSuper(root)
	if block == nil {
		if block, err = ss.reader.fetchBlock(ctx, layout.SuperAddr(), index); err != nil {
			return err
		}
	}
	super, err := layout.DecodeSuper(block)
	if err == nil {
		ss.fileSystem = super.UUID
	}
	return err
}

func randomSeed() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:])
	return binary.LittleEndian.Uint64(b[:])
}
