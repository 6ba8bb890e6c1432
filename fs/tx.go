package fs

import (
	"context"
	"sync"
	"syscall"

	"dfs/fs/internal/allowance"
	"dfs/fs/internal/contents"
	"dfs/fs/internal/direct"
	"dfs/fs/internal/stock"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/pool/grants"
	"dfs/internal/vocab/feed"
	"dfs/wal"
)

// admitSmall is what a metadata operation asks the log for, in bytes.
const admitSmall = 16 << 10

// tx collects the changes of one operation: private copies of inodes and metadata
// blocks, file data, and what is trimmed. Nothing outside sees them before commit; an
// operation that fails just calls done.
type tx struct {
	ss     *session
	op     wal.Op
	inodes []txInode
	blocks contents.Changes
	orph   []txOrphan
	delta  int64 // beyond the changes of Inode.Blocks: inode blocks and orphan pages
	gen    wal.Gen
	done_  bool
	known  bool // its unlinked inode is left to the kernel: see knownTable
	needed bool // for removing anything, or promised by fallocate: a full store does not refuse its blocks
	past   bool // of a write past the kernel's pages that may fail yet, and be taken back
	raw    bool // it may change blocks of none of its inodes, and leave damage in a block
	// completion is what it means for the thin client's request that it is part of.
	completion completion
	overwrite  stock.Overwrite // what admitOverwrites took
	optional   bool            // the operation fails rather than waits for room
	adopts     *grants.Run     // the slots of a move, which changes nothing that programs see
	stream     direct.Write
	bill       allowance.Bill
	modified   *node // the file whose contents it changes, if any
	noted      noted
}

type txInode struct {
	n     *node
	old   *layout.Inode // nil: made by this operation
	new   *layout.Inode
	freed bool

	encoded []byte // new, unless it is freed
}

func (ss *session) newTx() *tx {
	t := txPool.Get().(*tx)
	t.ss = ss
	t.done_ = false
	return t
}

var txPool = sync.Pool{New: func() any { return new(tx) }}

// done gives up what the tx holds; every newTx is paired with one, after commit or instead of it.
func (t *tx) done() {
	if t.done_ {
		return
	}
	t.blocks.Reset(t.ss.cache)
	clear(t.inodes)
	clear(t.op.Ranges)
	*t = tx{
		inodes: t.inodes[:0], blocks: t.blocks, orph: t.orph[:0], done_: true, bill: t.bill.Emptied(),
		op: wal.Op{Record: wal.Record{Ranges: t.op.Ranges[:0]}},
	}
	txPool.Put(t)
}

// edit returns the operation's copy of n's inode, which is loaded and locked exclusive.
func (t *tx) edit(n *node) *layout.Inode {
	for i := range t.inodes {
		if t.inodes[i].n == n {
			return t.inodes[i].new
		}
	}
	old := n.in.Load()
	c := *old
	t.inodes = append(t.inodes, txInode{n: n, old: old, new: &c})
	return &c
}

// create makes in the inode of n.
func (t *tx) create(n *node, in *layout.Inode) {
	t.inodes = append(t.inodes, txInode{n: n, new: in})
	t.delta++
}

// free makes n's inode absent, with all its blocks.
func (t *tx) free(n *node) {
	t.edit(n)
	for i := range t.inodes {
		if ti := &t.inodes[i]; ti.n == n {
			ti.freed = true
			t.delta--
		}
	}
}

// vdisk opens the blocks of n's directory entries, link target and extended attributes.
func (t *tx) vdisk(ctx context.Context, n *node) layout.Blocks {
	return t.blocks.Metadata(ctx, &n.data)
}

// modify opens n's contents for a change. It sets the times, and clears file capabilities and, if asked, set-id bits.
func (t *tx) modify(ctx context.Context, n *node, killPriv bool) (e contents.Edit, err error) {
	t.modified = n
	in := t.edit(n)
	if killPriv {
		in.Mode = clearSetIDOnWrite(ctx, in)
	}
	if in.HasXattrs() {
		err = dropCapability(ctx, t, n, in)
	}
	t.ss.stampChange(in, true)
	return t.blocks.Edit(ctx, &n.data, in), err
}

// dir opens n's directory for changes.
func (t *tx) dir(ctx context.Context, n *node) *layout.Dir {
	return layout.OpenDir(t.edit(n), t.vdisk(ctx, n))
}

// commit hands the operation over, whole: after it the caches show it, and it will be durable
// before anything that is committed later. On an error nothing happened. KindNoSpace.
func (t *tx) commit(ctx context.Context) error {
	ss := t.ss
	for _, ti := range t.inodes {
		if ti.freed {
			if err := t.blocks.Edit(ctx, &ti.n.data, ti.new).Free(); err != nil {
				return err
			}
		}
	}
	if q := clientRequestOf(ctx); q != nil {
		if err := q.enter(ctx, t); err != nil {
			return err
		}
		defer q.leave()
	}
	t.blocks.Assemble(&t.op)
	t.assembleBill()
	delta := t.delta
	for i := range t.inodes {
		delta += contents.StoreDelta(t.inodes[i].old, t.inodes[i].new)
		t.assembleInode(&t.inodes[i])
	}
	if err := t.verify(); err != nil {
		return err
	}
	taken := max(0, delta)
	if t.stream.Streams && t.blocks.FreesPage() {
		taken++ // see direct.Write
	}
	if err := ss.space.reserve(ctx, taken, t.needed); err != nil {
		return err
	}
	if err := t.admitOverwrites(ctx, delta); err != nil {
		ss.space.Blocks.Return(taken)
		return err
	}
	missing, err := t.handWithinQuota(ctx, delta, taken)
	if missing > 0 {
		// Whoever removes something from a full store may need a page for it, and gives back more later.
		if err = ss.space.reserve(ctx, missing, true); err == nil {
			taken += missing
			_, err = t.handWithinQuota(ctx, delta, taken)
		}
	}
	if err != nil {
		ss.space.Blocks.Return(taken)
		ss.space.Overwrites.Return(t.overwrite)
		return err
	}
	t.swapAndNote(ctx)
	t.tellModes()
	if t.modified != nil {
		ss.announceChange(feed.Modify, t.modified)
	}
	return nil
}

// tellModes has the kernel ask for the modes that lost a set-id bit: after a write it goes on with the one it has, and would run the new content with
// the rights of the file's owner.
func (t *tx) tellModes() {
	inv := t.ss.s.opts.Invalidator
	for i := range t.inodes {
		if ti := &t.inodes[i]; inv != nil && ti.old != nil && ti.old.Mode&^ti.new.Mode&(syscall.S_ISUID|syscall.S_ISGID) != 0 {
			inv.DropAttr(Ino(ti.n.ino))
		}
	}
}

func (t *tx) assembleInode(ti *txInode) {
	op, a := &t.op, layout.InodeAddr(ti.n.ino)
	if ti.freed {
		if ti.old != nil {
			op.Trims = append(op.Trims, wal.Span{VDisk: a.VDisk, Block: a.Block, Count: 1})
		}
		return
	}
	fresh := t.blocks.Scratch()
	ti.new.Change++
	ti.new.EncodeInto(fresh)
	ti.encoded = fresh
	if ti.old == nil {
		op.Ranges = append(op.Ranges, layout.DiffRanges(a, nil, fresh)...)
		return
	}
	// Bytes that decoding does not tell apart need no change: so the old block need not be at hand.
	before := t.blocks.Scratch()
	ti.old.EncodeInto(before)
	op.Ranges = append(op.Ranges, layout.DiffRanges(a, before, fresh)...)
}

// hand gives the record to the log, in the order of commitMu. If the operation needs a new orphan page, for which more than the `taken`
// blocks must be reserved, it does nothing but tell how many are missing: others may take the last free slots until now.
func (t *tx) hand(delta, taken int64) (missing int64, err error) {
	ss := t.ss
	ss.commitMu.Lock()
	defer ss.commitMu.Unlock()
	if ss.hasReached(stateLapsed) {
		return 0, errors.Of(errors.KindSessionEnded)
	}
	if t.adopts != nil && t.adopts.Err() != nil {
		return 0, grants.ErrEnded
	}
	if missing = delta + ss.orph.lacks(t) - taken; missing > 0 {
		return missing, nil
	}
	if !ss.quotas.allowances.Lacks(&t.bill).IsZero() {
		return 0, errNoAllowance
	}
	pages := ss.orph.assign(t)
	t.op.AllocDelta = delta + pages
	gen, err := t.submit(taken)
	if err != nil {
		ss.orph.unassign(t)
		if isSessionEnd(err) {
			return 0, errors.New(errors.KindSessionEnded, "the session with the cluster is over: %w", err)
		}
		return 0, err
	}
	t.gen = gen
	ss.quotas.allowances.Spend(&t.bill)
	ss.orph.committed(t)
	ss.usage.committed(t)
	return 0, nil
}

// swap makes the caches show the operation. The locks of all inodes concerned are held exclusive.
func (t *tx) swap() {
	t.blocks.Apply(t.ss.cache, t.gen)
	for i := range t.inodes {
		ti := &t.inodes[i]
		if t.adopts != nil {
			ti.n.data.Committed(ti.old, ti.new)
			ti.n.in.Store(ti.new)
			ti.n.lastGen.Store(uint64(t.gen))
			continue
		}
		if ti.freed {
			ti.n.in.Store(freedInode)
			ti.n.data.Reset()
		} else {
			ti.n.data.Committed(ti.old, ti.new)
			ti.n.in.Store(ti.new)
			kept := ti.new.Size
			if t.past {
				kept = min(kept, ti.n.kept.Load())
			}
			ti.n.kept.Store(kept)
		}
		ti.n.touched(t.gen)
	}
}
