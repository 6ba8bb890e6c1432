package fs

import (
	"context"
	stderrors "errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dfs/blockstore"
	"dfs/fs/internal/pagecoherence"
	"dfs/fs/layout"
	"dfs/internal/errors"
	"dfs/lockserver"
	"dfs/wal"
)

// Orphans. An inode whose last name went while it is open somewhere, or whose blocks
// are being freed in steps, stands in the orphan list of the writer that did it, from that very record on.
//
//   - An unlinked inode is freed by the last server that closes it; its slot is cleared by the list's owner, in
//     the same record if that is the one who frees it, else when it next looks and finds the inode gone.
//   - A truncation in steps carries FlagTruncating; whoever next wants to change the file further behind finishes it first.
//   - The list of a writer that ended is adopted under LockOrphans+writer, by any server.
type orphans struct {
	mu    sync.Mutex
	pages uint64
	slots map[layout.Orphan]orphanSlot
	free  []orphanSlot
	left  map[uint64]bool // of sweep: the unlinked inodes that nobody had open when it looked last
	// closed are inodes that were closed here after their lock was taken away, and not looked at since: the others take them for open still.
	closed map[uint64]bool
}

// closedMax bounds orphans.closed.
const closedMax = 4096

type orphanSlot struct {
	page uint64
	slot int
}

// txOrphan is a change of the own list that a tx makes.
type txOrphan struct {
	o     layout.Orphan
	clear bool
	at    orphanSlot
	page  bool // it makes the page
	skip  bool
}

func (o *orphans) init() { o.slots, o.closed = map[layout.Orphan]orphanSlot{}, map[uint64]bool{} }

// lookLater leaves an inode that was closed to the next sweep, if there is room.
func (o *orphans) lookLater(ino uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.closed) < closedMax {
		o.closed[ino] = true
	}
	return o.closed[ino]
}

// takeClosed returns what lookLater has left.
func (o *orphans) takeClosed() map[uint64]bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	closed := o.closed
	o.closed = map[uint64]bool{}
	return closed
}

// addOrphan puts the inode on this writer's list with the operation.
func (t *tx) addOrphan(ino uint64, kind layout.OrphanKind) {
	t.orph = append(t.orph, txOrphan{o: layout.Orphan{Ino: ino, Kind: kind}})
}

// clearOrphan takes it off, if it stands on this writer's list.
func (t *tx) clearOrphan(ino uint64, kind layout.OrphanKind) {
	t.orph = append(t.orph, txOrphan{o: layout.Orphan{Ino: ino, Kind: kind}, clear: true})
}

// lacks is how many pages assign will make for the tx: one at most, as an operation makes a few orphans.
// The caller holds commitMu.
func (o *orphans) lacks(t *tx) int64 {
	if len(t.orph) == 0 {
		return 0
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	slots := 0
	for _, c := range t.orph {
		if _, have := o.slots[c.o]; !have && !c.clear {
			slots++
		}
	}
	if slots > len(o.free) {
		return 1
	}
	return 0
}

// assign chooses the slots and adds their changes to the record; it returns how many pages it makes.
// The caller holds commitMu.
func (o *orphans) assign(t *tx) (pages int64) {
	if len(t.orph) == 0 {
		return 0
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	writer := uint64(t.ss.be.Clerk.Session().Writer)
	for i := range t.orph {
		c := &t.orph[i]
		at, have := o.slots[c.o]
		if c.skip = have != c.clear; c.skip {
			continue
		}
		if c.clear {
			c.at = at
			t.op.Ranges = append(t.op.Ranges, layout.OrphanSet(writer, at.page, at.slot, layout.Orphan{}))
			continue
		}
		if len(o.free) == 0 {
			c.page = true
			pages++
			header := layout.NewOrphanPage(writer)
			t.op.Ranges = append(t.op.Ranges, wal.Range{Addr: layout.OrphanAddr(writer, o.pages), Data: header[:32]})
			for s := layout.OrphanSlots - 1; s >= 0; s-- {
				o.free = append(o.free, orphanSlot{o.pages, s})
			}
			o.pages++
		}
		c.at = o.free[len(o.free)-1]
		o.free = o.free[:len(o.free)-1]
		t.op.Ranges = append(t.op.Ranges, layout.OrphanSet(writer, c.at.page, c.at.slot, c.o))
	}
	return pages
}

// unassign undoes assign after the log refused the record (which it does for good only).
func (o *orphans) unassign(t *tx) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, c := range t.orph {
		if !c.skip && !c.clear {
			o.free = append(o.free, c.at)
		}
	}
}

// committed notes what assign chose.
func (o *orphans) committed(t *tx, _ wal.Gen) {
	if len(t.orph) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, c := range t.orph {
		switch {
		case c.skip:
		case c.clear:
			delete(o.slots, c.o)
			o.free = append(o.free, c.at)
		default:
			o.slots[c.o] = c.at
		}
	}
}

func (o *orphans) list() []layout.Orphan {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := make([]layout.Orphan, 0, len(o.slots))
	for k := range o.slots {
		out = append(out, k)
	}
	return out
}

// freeWholeBlocks is up to how many blocks an inode is freed in one record; a larger one goes in steps.
const freeWholeBlocks = 65536

// dropInode is called with n locked exclusive, in a tx that took its last link: it frees the inode in this
// record, or makes it an orphan that later is the last step of somebody. later: reap it after the tx.
//
// With keep it is left to the kernel (if there is one) until that forgets it; one that is open is so in any case.
func (t *tx) dropInode(n *node, c *Caller, keep bool) (later bool) {
	in := t.edit(n)
	in.Nlink = 0
	open := t.ss.openAnywhere(n)
	t.known = c != nil && c.Kernel && (keep || open)
	open = open || t.known
	if !open && in.Blocks <= freeWholeBlocks {
		t.free(n)
		t.clearOrphan(n.ino, layout.OrphanUnlinked)
		t.clearOrphan(n.ino, layout.OrphanTruncating)
		return false
	}
	in.Flags |= layout.FlagOrphan
	t.addOrphan(n.ino, layout.OrphanUnlinked)
	return !open
}

func (ss *session) openAnywhere(n *node) bool {
	return ss.s.inUse(n.ino) || ss.be.Clerk.OpenElsewhere(n.id())
}

// reapLater frees an orphan in the background.
func (ss *session) reapLater(ino uint64) {
	ss.reaps.begin()
	ss.spawn(func(ctx context.Context) {
		defer ss.reaps.end()
		if err := ss.reap(ctx, ino); err != nil && ctx.Err() == nil {
			ss.s.log.Warn("freeing the blocks of a file that was unlinked or truncated; it is tried again later", "inode", ino, "err", err)
		}
	})
}

// reap frees inode ino if it has no link and nobody has it open, finishes its truncation if it has one, and
// clears its slots on this writer's list. Others may have the lock in between.
func (ss *session) reap(ctx context.Context, ino uint64) error {
	for {
		if err := ss.reapTurn(ctx, ino); !stderrors.Is(err, errUnfinished) {
			return err
		}
		if err := ss.flush(ctx, 0); err != nil {
			return err
		}
		ss.reaps.turn()
	}
}

// reapTurn is reap until errUnfinished.
func (ss *session) reapTurn(ctx context.Context, ino uint64) error {
	if err := ss.admit(ctx, admitSmall); err != nil {
		return err
	}
	var p pins
	if err := ss.lock(ctx, &p, exclusive(ino)); err != nil {
		return err
	}
	defer p.unlock()
	n := p.of(ino)
	t := ss.newTx()
	defer t.done()
	in, err := ss.load(ctx, n)
	if left := n.in.Load(); left != nil && left != freedInode {
		in, err = left, nil // one that is being freed is found by nobody else
	}
	switch {
	case errors.Is(err, errors.KindStale):
	case err != nil:
		return err
	case in.Nlink > 0 || in.Flags&layout.FlagOrphan == 0:
		if in.Flags&layout.FlagTruncating != 0 {
			return ss.finishTruncate(ctx, n)
		}
	case !in.Freeing() && (ss.openAnywhere(n) || ss.keepsClient(in)):
		return ss.settleTruncate(ctx, n, pagecoherence.WholeFile.To)
	default:
		if in.Blocks > freeWholeBlocks {
			if err := ss.emptyOrphan(ctx, n); err != nil {
				return err
			}
		}
		t.free(n)
	}
	t.clearOrphan(ino, layout.OrphanUnlinked)
	t.clearOrphan(ino, layout.OrphanTruncating)
	return t.commit(ctx)
}

// emptyOrphan frees the data of a large orphan in steps, but for what is freed with the inode. It keeps its size: who was about to open the
// file would else find an empty one in between, see Freeing.
func (ss *session) emptyOrphan(ctx context.Context, n *node) error {
	if in := n.in.Load(); in.Flags&layout.FlagTruncating == 0 || in.TrimFrom > 0 && in.Size > 0 {
		t := ss.newTx()
		defer t.done()
		e := t.edit(n)
		e.Flags |= layout.FlagTruncating
		e.TrimFrom = 0
		if err := t.commit(ctx); err != nil {
			return err
		}
	}
	return ss.finishTruncate(ctx, n)
}

// sweepOrphans looks at once and then every OrphanInterval at this writer's orphans and at retired writers' lists. Such a list
// is adopted at the second look: who had a file open through a server that failed has time to open it through another.
func (ss *session) sweepOrphans(ctx context.Context) {
	tick := time.NewTicker(ss.s.opts.OrphanInterval)
	defer tick.Stop()
	seen := map[blockstore.WriterID]bool{}
	for {
		if err := ss.sweep(ctx, seen); err != nil && ctx.Err() == nil {
			ss.s.log.Warn("looking after orphans; tried again later", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// sweepOnce is one round of sweepOrphans that adopts every list.
func (ss *session) sweepOnce(ctx context.Context) error { return ss.sweep(ctx, nil) }

// sweep is one round of sweepOrphans. Of the retired writers only those are taken up that the round before has seen, and seen
// are those of this round then; nil: all. Likewise with files that only others had open, see abandoned.
//
// What is damaged is told at the end: the others are looked after all the same.
func (ss *session) sweep(ctx context.Context, seen map[blockstore.WriterID]bool) (damaged error) {
	ss.sweepClosed(ctx)
	left := ss.orph.left
	ss.orph.left = map[uint64]bool{}
	for _, o := range ss.orph.list() {
		if o.Kind == layout.OrphanUnlinked && ss.s.inUse(o.Ino) && !ss.s.unknown(o.Ino) {
			continue
		}
		// Who had it open when the lock was granted may have died since, with nobody left to free it.
		if id := lockserver.LockID(o.Ino); ss.be.Clerk.OpenElsewhere(id) {
			if err := ss.be.Clerk.GiveBack(ctx, id); err != nil {
				return err
			}
		}
		if seen != nil && o.Kind == layout.OrphanUnlinked {
			gone, err := ss.abandoned(ctx, o.Ino, left)
			if err != nil {
				return err
			}
			if !gone {
				continue
			}
		}
		if err := ss.reap(ctx, o.Ino); isDamage(err) {
			damaged = err
		} else if err != nil {
			return err
		}
	}
	retired, err := ss.be.Store.Retired(ctx)
	if err != nil {
		return err
	}
	before := maps.Clone(seen)
	clear(seen)
	for _, w := range retired {
		if seen != nil && !before[w] {
			seen[w] = true
			continue
		}
		if err := ss.adopt(ctx, w); isDamage(err) {
			damaged = err
		} else if err != nil {
			return err
		}
	}
	return damaged
}

// isDamage reports whether err tells of one inode or block that dfs fsck is to look at.
func isDamage(err error) bool {
	return errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindForeign) || errors.Is(err, errors.KindTooNew)
}

// sweepClosed looks at what lookLater has left, up to the first that fails: the next time they come in another order.
func (ss *session) sweepClosed(ctx context.Context) {
	closed := ss.orph.takeClosed()
	for ino := range closed {
		if !ss.s.inUse(ino) && ss.be.Clerk.Held(lockserver.LockID(ino)) == lockserver.None { // else its lock has come again, and the others know
			if err := ss.lookClosed(ctx, ino); err != nil {
				ss.s.log.Debug("looking at a file that was closed; tried again later", "inode", ino, "err", err)
				break
			}
		}
		delete(closed, ino)
	}
	for ino := range closed {
		ss.orph.lookLater(ino)
	}
}

// adopt takes the orphan list of a writer that ended over, then forgets that writer:
//  1. lock the list, put what is on its pages on this writer's own list, trim them;
//  2. unlock it: another may want it, and the rest may take long. Flush, ForgetRetired;
//  3. reap every orphan. One that is still open stays on the own list: whoever closes it last frees it, or a sweep.
func (ss *session) adopt(ctx context.Context, w blockstore.WriterID) (damaged error) {
	// The pages are read from the store, which may still lack the trim of an attempt that gave up: they would be counted as freed twice.
	if err := ss.flush(ctx, 0); err != nil {
		return err
	}
	id := lockserver.LockOrphans + lockserver.LockID(w)
	if err := ss.be.Clerk.Acquire(ctx, lockserver.Request{ID: id, Mode: lockserver.Exclusive}); err != nil {
		return err
	}
	list, pages, err := ss.adoptPages(ctx, w, id)
	ss.be.Clerk.Unpin(id)
	if err != nil {
		return err
	}
	if pages > 0 {
		if err := ss.flush(ctx, 0); err != nil {
			return err
		}
	}
	if err := ss.be.Store.ForgetRetired(ctx, w); err != nil {
		return err
	}
	for _, o := range list {
		if err := ss.reap(ctx, o.Ino); isDamage(err) {
			damaged = err
		} else if err != nil {
			return err
		}
	}
	return damaged
}

// adoptPages moves the orphans of a list that is locked to this writer's own, and returns them, and how many pages they had.
func (ss *session) adoptPages(ctx context.Context, w blockstore.WriterID, id lockserver.LockID) (all []layout.Orphan, pages uint64, err error) {
	if all, pages, err = ss.readOrphanList(ctx, w, id); err != nil || pages == 0 {
		return nil, 0, err
	}
	for _, o := range all {
		if err := ss.inherit(ctx, o); err != nil {
			return nil, 0, err
		}
	}
	t := ss.newTx()
	defer t.done()
	t.trims = append(t.trims, txTrim{span: orphanPages(w, pages)})
	t.delta -= int64(pages)
	return all, pages, t.commit(ctx)
}

func orphanPages(w blockstore.WriterID, pages uint64) wal.Span {
	return wal.Span{VDisk: layout.OrphanAddr(uint64(w), 0).VDisk, Count: pages}
}

// readOrphanList reads the list of a retired writer, whose lock id is pinned.
func (ss *session) readOrphanList(ctx context.Context, w blockstore.WriterID, id lockserver.LockID) (all []layout.Orphan, pages uint64, err error) {
	for ; ; pages++ {
		block, err := ss.fetchBlock(ctx, layout.OrphanAddr(uint64(w), pages), ss.minIndex(id))
		if err != nil {
			return nil, 0, err
		}
		list, err := layout.DecodeOrphans(uint64(w), block)
		if errors.Is(err, errors.KindNotExist) {
			return all, pages, nil
		}
		if err != nil {
			return nil, 0, err
		}
		all = append(all, slices.DeleteFunc(list, func(o layout.Orphan) bool { return o.Ino == 0 })...)
	}
}

// deleteEmptyOrphanList frees the pages of this writer's list if no orphan is on them, so that nobody has to adopt it.
// The session has ended, so no transaction can take a slot any more.
func (ss *session) deleteEmptyOrphanList() error {
	ss.commitMu.Lock()
	defer ss.commitMu.Unlock()
	o := &ss.orph
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.pages == 0 || len(o.slots) > 0 {
		return nil
	}
	var op wal.Op
	op.Trims, op.AllocDelta = []wal.Span{orphanPages(ss.be.Clerk.Session().Writer, o.pages)}, -int64(o.pages)
	if _, err := ss.be.Log.Commit(&op); err != nil {
		return err
	}
	o.pages, o.free = 0, nil
	return nil
}

func (o *orphans) hasPages() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.pages > 0
}

// inherit puts an orphan of another list on this writer's. It does not look at the inode, which may need waiting: reap clears what is none any more.
func (ss *session) inherit(ctx context.Context, o layout.Orphan) error {
	t := ss.newTx()
	defer t.done()
	t.addOrphan(o.Ino, o.Kind)
	return t.commit(ctx)
}

// do1 runs f with one inode locked, nothing else held.
func (ss *session) do1(ctx context.Context, u use, f func(n *node) error) error {
	var p pins
	if err := ss.lock(ctx, &p, u); err != nil {
		return err
	}
	defer p.unlock()
	return f(p.of(u.ino))
}

// reaps counts the files whose blocks reapLater is to free.
type reaps struct {
	turns atomic.Uint64 // rises when some blocks are free
	mu    sync.Mutex
	n     int
	next  chan struct{} // closed when turns rises; nil: nobody waits
}

func (r *reaps) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.n++
}

func (r *reaps) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.n--
	r.turnLocked()
}

// turn is called when some blocks are free.
func (r *reaps) turn() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.turnLocked()
}

func (r *reaps) turnLocked() {
	r.turns.Add(1)
	if r.next != nil {
		close(r.next)
		r.next = nil
	}
}

// after returns what is closed when turns has risen above seen. nil: it will not.
func (r *reaps) after(seen uint64) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.turns.Load() != seen {
		risen := make(chan struct{})
		close(risen)
		return risen
	}
	if r.n > 0 && r.next == nil {
		r.next = make(chan struct{})
	}
	return r.next
}

// awaitAll waits until nothing is being freed, or ctx ends.
func (r *reaps) awaitAll(ctx context.Context) {
	for risen := r.after(r.turns.Load()); risen != nil; risen = r.after(r.turns.Load()) {
		select {
		case <-risen:
		case <-ctx.Done():
			return
		}
	}
}

// awaitReap reports whether blocks are being freed in the background, and some are free now that were not when turns was seen. Nothing may be pinned:
// while a thin client's request is done its session is, so there Once waits, and does it anew. The kernel may hold a page locked for a write that
// waits here, so it gives up when a revoke has waited for long.
func (ss *session) awaitReap(ctx context.Context, seen uint64) bool {
	if onceOf(ctx) != nil || ss.wanted.long() {
		return false
	}
	risen := ss.reaps.after(seen)
	if risen == nil {
		return false
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	select {
	case <-risen:
		return true
	case <-ss.ctx.Done(): // what was to be freed is left to others
	case <-bctx.Done():
	}
	return false
}
