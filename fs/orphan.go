package fs

import (
	"maps"
	"slices"
	"sync"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/internal/contents"
	"dfs/fs/layout"
	"dfs/wal"
)

// Orphans. An inode whose last name went while it is open somewhere, or whose blocks
// are being freed in steps, stands in the orphan list of the writer that did it, from that very record on.
//
//   - An unlinked inode is freed by the last server that closes it; its slot is cleared by the list's owner, in
//     the same record if that is the one who frees it, else when it next looks and finds the inode gone.
//   - A truncation in steps carries FlagTruncating; whoever next wants to change the file further behind finishes it first.
//   - The list of a writer that ended is adopted under LockOrphans+writer, by any server.
//
// This type is the session's own list. See also reaper, sweeper and Collector.
type orphans struct {
	mu    sync.Mutex
	pages uint64
	slots map[layout.Orphan]orphanSlot
	free  []orphanSlot
}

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
func (o *orphans) committed(t *tx) {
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
	return slices.Collect(maps.Keys(o.slots))
}

// dropInode is called with n locked exclusive, in a tx that took its last link: it frees the inode in this
// record, or makes it an orphan that later is the last step of somebody. later: reap it after the tx.
//
// With keep it is left to the kernel (if there is one) until that forgets it; one that is open is so in any case.
func (t *tx) dropInode(n *node, c *Caller, keep bool) (later bool) {
	ti := t.entry(n)
	ti.new.Nlink = 0
	open := t.ss.openAnywhere(n)
	ti.leftToKernel = c != nil && c.Kernel && (keep || open)
	open = open || ti.leftToKernel
	if !open && contents.FreesAtOnce(ti.new) {
		t.free(n)
		t.clearOrphan(n.ino, layout.OrphanUnlinked)
		t.clearOrphan(n.ino, layout.OrphanTruncating)
		return false
	}
	ti.new.Flags |= layout.FlagOrphan
	t.addOrphan(n.ino, layout.OrphanUnlinked)
	return !open
}

func (ss *session) openAnywhere(n *node) bool {
	return ss.s.inUse(n.ino) || ss.be.Clerk.OpenElsewhere(n.id())
}

// isDamage reports whether err tells of one inode or block that dfs fsck is to look at.
func isDamage(err error) bool { return fsimage.IsUnreadable(err) }

func orphanPages(w blockstore.WriterID, pages uint64) wal.Span {
	return wal.Span{VDisk: layout.OrphanAddr(uint64(w), 0).VDisk, Count: pages}
}

// deleteEmptyOrphanList frees the pages of this writer's list if no orphan is on them, so that nobody has to adopt it.
// The session has stopped, so no transaction can take a slot any more.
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
	if _, err := ss.queue.Commit(&op); err != nil {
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
