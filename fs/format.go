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
	if err := ss.checkFormat(bctx); !errors.Is(err, errors.KindNotExist) {
		return err
	}
	var p pins
	if err := ss.lock(bctx, &p, exclusive(layout.RootIno)); err != nil {
		return err
	}
	defer p.unlock()
	if _, err := ss.readSuper(bctx); !errors.Is(err, errors.KindNotExist) {
		return err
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
	t.delta++
	t.op.Ranges = append(t.op.Ranges, wal.Range{Addr: layout.SuperAddr(), Data: super.Encode()})
	if err := t.commit(bctx); err != nil {
		return err
	}
	return ss.flush(bctx, t.gen)
}

// checkFormat returns nil if the store holds a file system that this program can use, KindNotExist if it holds none.
func (ss *session) checkFormat(ctx context.Context) error {
	return ss.do1(ctx, shared(layout.RootIno), func(*node) error {
		_, err := ss.readSuper(ctx)
		return err
	})
}

func (ss *session) readSuper(ctx context.Context) (*layout.Super, error) {
	index := ss.minIndex(lockserver.LockID(layout.RootIno))
	ss.superIndex.Store(index)
	block, err := ss.reader.fetchBlock(ctx, layout.SuperAddr(), index)
	if err != nil {
		return nil, err
	}
	super, err := layout.DecodeSuper(block)
	if err == nil {
		ss.fileSystem = super.UUID
	}
	return super, err
}

func randomSeed() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:])
	return binary.LittleEndian.Uint64(b[:])
}
