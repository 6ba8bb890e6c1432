package fs

import (
	"cmp"
	"context"
	"sync"

	"dfs/fs/internal/overtaken"
	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/away"
)

// lossGuard limits the harm of a dropout, and of a session that ends with changes that are not durable. It delays changes
// during a dropout, reports what was lost, and has that rescued. Operations reach all this through its methods alone.
//
// This file has the hooks that every change passes, in their order. While the server is in contact and has lost nothing,
// they only take notes for a later rescue. On a server without absence, which has neither an away.Clerk nor
// Options.Rescue, they delay nothing, and only report lost data. The rest runs in a dropout or after a loss:
//
//	away.go       flushes and replies in a dropout
//	lost.go       reports lost data to descriptors and in the log
//	writeback.go  defers the write-back of mappings, and refuses pages that are out of date
//	resume.go     passes open files and their locks on to the next session
//	overtaken.go  refuses the programs that another mount has overtaken
//	rescue*.go    saves the lost files, and keeps programs from destroying their sources
//	unsent.go     keeps the provisional copy true, and rescues what an earlier mount has saved
//
// A lossGuard belongs to the Server, and so outlives sessions. Each session uses it through a sessionGuard.
type lossGuard struct {
	s *Server

	rescues bool // Options.Rescue is set. Otherwise the rescuer gets nothing, and stays empty.
	rescuer *rescue.Rescuer
	spool   *rescue.Spool // nil without RescueOptions.Unsent

	untold    untold
	oldPages  oldPages
	deferred  deferredWrites
	overtaken *overtaken.Tracker

	// resuming is held from resume's last look at the descriptors until the session takes calls: see settled.
	resuming sync.Mutex
}

func (g *lossGuard) init(s *Server) {
	g.s = s
	g.overtaken = overtaken.New(g.logRefusal)
	g.rescues = s.opts.Rescue != nil
	opts := cmp.Or(s.opts.Rescue, &away.RescueOptions{})
	g.rescuer = rescue.New(*opts, s.log)
	if opts.Unsent != nil {
		g.spool = rescue.NewSpool(g.rescuer, *opts.Unsent)
	}
}

// sessionGuard is the lossGuard with what it keeps for one session: its contact with the cluster, and the journal of the
// changes that its end would lose.
type sessionGuard struct {
	*lossGuard
	ss     *session
	away   away.Clerk // only if mayBeAbsent
	number uint64     // see overtaken.Tracker.Session

	journal  *rescue.Journal // only if rescues
	lostKept sync.Once       // see keepLost
	secret   []byte          // of encrypted bundles; readSecret sets it
}

func (g *sessionGuard) init(ss *session) {
	g.lossGuard = &ss.s.guard
	g.ss = ss
	g.away = ss.be.Clerk.Away()
	g.number = g.overtaken.Session()
	if g.rescues {
		g.journal = rescue.NewJournal(ss.queue.Durable)
	}
	if g.mayBeAbsent() {
		g.away.OnLapse(ss.flushLapsed)
	}
}

// mayBeAbsent reports whether the session can outlast a dropout. Package away has the rules.
func (g *sessionGuard) mayBeAbsent() bool { return g.away != nil }

// inContact reports whether the session accepts changes. The fewer it accepts in a dropout, the fewer a fence can catch.
func (g *sessionGuard) inContact() bool { return !g.mayBeAbsent() || g.away.InContact() }

// awaitContact waits until the session accepts changes. Nothing may be pinned.
func (g *sessionGuard) awaitContact(ctx context.Context) error {
	if g.inContact() {
		return nil
	}
	bctx, cancel := g.ss.bound(ctx)
	defer cancel()
	return g.ss.waited(ctx, g.away.AwaitContact(bctx), "waiting for the link to the cluster")
}

// interlock returns nil unless a session has lost something.
func (g *lossGuard) interlock() *rescue.Interlock {
	if !g.rescuer.Interlock.IsActive() {
		return nil
	}
	return &g.rescuer.Interlock
}

// guardedHandle is what the lossGuard keeps in a handle.
type guardedHandle struct {
	opener rescue.User
	use    overtaken.Descriptor
	lost   loss // under handle.mu
}

// noteHandle begins to follow a new handle, which has its id. in may be nil.
func (g *lossGuard) noteHandle(h *handle, c *Caller, in *layout.Inode) {
	h.opener = c.user()
	h.use.Init(g.overtaken, uint64(h.id), in != nil && in.Size == 0)
}

// forgetHandle undoes noteHandle.
func (g *lossGuard) forgetHandle(h *handle) { h.use.Close() }

// delaysRelease reports whether a deferred write-back still needs a handle. The guard then releases it later.
func (g *lossGuard) delaysRelease(id Handle) bool { return g.deferred.delaysRelease(id) }

// awaitDeferred waits until no write-back is deferred.
func (g *lossGuard) awaitDeferred(ctx context.Context) error {
	emptied := g.deferred.emptied.Load()
	if emptied == nil || ctx.Value(repeatKey{}) != nil {
		return nil
	}
	return g.s.await(ctx, *emptied, "waiting for the write-back of a mapping")
}

// actThrough makes the user of h the process of a request. For a gateway, that is the descriptor itself.
func (g *lossGuard) actThrough(ctx context.Context, h *handle) {
	if !g.overtaken.IsArmed() {
		return
	}
	if r := lineage.RequestOf(ctx); r != nil {
		r.SetProcess(h.use.User(r))
	}
}

// beforeChange delays a change other than a write during a dropout. Nothing may be pinned.
func (g *sessionGuard) beforeChange(ctx context.Context) error {
	if err := g.awaitContact(ctx); err != nil {
		return err
	}
	g.prepareCaller(ctx)
	return nil
}

// guardedWrite is what the lossGuard keeps in a write.
type guardedWrite struct {
	by      rescue.User
	process *lineage.Process // nil without a kernel

	isOld     bool     // of a write-back: its pages may date from an earlier session (oldPages)
	sentUnder *session // of a write-back; nil between two sessions
}

// beforeWrite refuses a portion of a write because of what an ended session has lost, or delays it during a dropout.
// Unless it fails, the caller calls release after the portion.
func (g *sessionGuard) beforeWrite(ctx context.Context, h *handle, off uint64, length int,
	w *writing) (release func(), err error) {
	if h.hasLost() || g.interlock() != nil {
		if err := g.checkWriteAfterLoss(h, off, length, w); err != nil {
			return nil, err
		}
	}
	h.hold(g.ss)
	w.by = h.opener
	w.process = g.prepareWriter(ctx, h, w.kind)
	if w.kind == IOWriteBack {
		return g.beforeWriteBack(ctx, h.ino, w)
	}
	return func() {}, g.awaitContact(ctx)
}

// hasLost reports whether the descriptor has lost a file lock, or has yet to report lost data.
func (h *handle) hasLost() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.broken || h.lost != lossNone
}

// prepareWriter returns the process that writes through h, or nil. Nothing may be pinned.
func (g *lossGuard) prepareWriter(ctx context.Context, h *handle, kind IOKind) *lineage.Process {
	r := lineage.RequestOf(ctx)
	switch {
	case kind == IOWriteBack:
		return h.use.Mapper()
	case r == nil:
		return nil
	}
	g.prepareCaller(ctx)
	return h.use.User(r)
}

// prepareCaller does the waiting that the check of a change needs. Nothing may be pinned.
func (g *lossGuard) prepareCaller(ctx context.Context) {
	if p := g.checkedCaller(ctx); p != nil {
		g.overtaken.Prepare(ctx, lineage.RequestOf(ctx), p)
	}
}

// checkedCaller returns nil if the caller cannot be refused.
func (g *lossGuard) checkedCaller(ctx context.Context) *lineage.Process {
	if !g.overtaken.IsArmed() {
		return nil
	}
	if r := lineage.RequestOf(ctx); r != nil {
		return overtaken.Caller(r)
	}
	return nil
}

// checkOldPages refuses a write-back of pages from an earlier session, unless this one is their keeper (oldPages).
// Only a check under the file's lock is final.
func (g *sessionGuard) checkOldPages(ino uint64, w *writing) error {
	if w.isOld && !g.oldPages.isKept(g.ss, ino) {
		return errors.New(errors.KindIO, "what was changed through a mapping before the session with the cluster ended is lost")
	}
	return nil
}

// noteWrite notes in t who writes the next step of p, which ends at end.
func (g *lossGuard) noteWrite(t *tx, p *writeCursor, end uint64) {
	t.noted.by = p.by
	t.program.By = p.process
	t.program.Appends = p.atEnd
	if !p.atEnd {
		t.noted.writeOff, t.noted.writeEnd = p.next(), end
		t.program.Through = &p.h.use
		t.program.Offset = p.next()
	}
}

// beforeCommit refuses the change of a program that another mount has overtaken.
func (g *sessionGuard) beforeCommit(ctx context.Context, t *tx) error {
	g.describeChanges(t)
	if !g.overtaken.IsArmed() {
		return nil
	}
	return g.checkProgram(ctx, t)
}

// describeChanges completes t.program.
func (g *sessionGuard) describeChanges(t *tx) {
	t.program.Session = g.number
	if !g.rescues || t.adopts != nil {
		return
	}
	for _, ti := range t.inodes {
		c := overtaken.Change{Old: ti.old, New: ti.new, Modifies: ti.n == t.modified, Name: g.nameOf(ti.n, ti.old)}
		for _, name := range t.noted.names {
			if name.n == ti.n {
				c.Name, c.Linked = name.from.entry(), name.to.entry()
				c.Unlinks = name.from != entryAt{}
			}
		}
		t.program.Changes = append(t.program.Changes, c)
	}
}

// nameOf returns the name under which a regular file was met last, unless it is unlinked.
func (g *sessionGuard) nameOf(n *node, in *layout.Inode) rescue.Entry {
	if in == nil || !in.IsRegular() || in.Nlink == 0 {
		return rescue.Entry{}
	}
	name, hasName := n.entry()
	if !hasName {
		name, _ = g.lastEntry(n.ino)
	}
	return name
}

// entry returns the name under which n was met last, unless that was a lookup of "..".
func (n *node) entry() (rescue.Entry, bool) {
	at := n.at.Load()
	if at == nil || at.name == ".." {
		return rescue.Entry{}, false
	}
	return at.entry(), true
}

// noteCommit calls swap, and notes what the session's end would now lose. The log has taken t.
func (g *sessionGuard) noteCommit(ctx context.Context, t *tx, swap func()) {
	if mayNeedRescue := g.rescues && t.adopts == nil; mayNeedRescue {
		g.swapAndNote(ctx, t, swap)
	} else {
		swap()
	}
	g.overtaken.Note(t.program)
	g.supersedeCopyBy(ctx, t)
}

// swapAndNote calls swap under the journal's lock, so that a rescue sees the operation in the caches and in the journal,
// or in neither.
func (g *sessionGuard) swapAndNote(ctx context.Context, t *tx, swap func()) {
	var room [4]rescue.Change
	changes := room[:0]
	isExempt := clientRequestOf(ctx) != nil || isRescue(ctx)
	for _, ti := range t.inodes {
		c := rescue.Change{Old: ti.old, New: ti.new, Exempt: isExempt, By: t.noted.by, Access: t.noted.access}
		if ti.n == t.modified {
			c.Modifies = true
			c.Cleared = t.blocks.Cleared(&ti.n.data)
			c.Truncates = t.noted.truncates
			c.WriteOff, c.WriteEnd = t.noted.writeOff, t.noted.writeEnd
		}
		for _, name := range t.noted.names {
			if name.n == ti.n {
				c.Unlinked, c.Linked = name.from.entry(), name.to.entry()
			}
		}
		changes = append(changes, c)
	}
	if k := g.interlock(); k != nil && !g.ss.hasReached(stateStopped) { // a change that is lost already ends no protection
		k.Note(changes)
	}
	g.journal.Note(t.gen, changes, swap)
}

// beforeReply lets a committed change succeed only if a rescue could save it, or else once it is durable.
func (g *sessionGuard) beforeReply(ctx context.Context) error {
	switch {
	case !g.rescues:
		return nil
	case g.s.closed.Load(): // the change may have missed both the last flush and SaveUnsent
		return errors.New(errors.KindIO, "the mount has ended before the change was durable")
	case g.rescuer.IsFull() && !isRescue(ctx):
		return g.flushUnrescuable(ctx)
	}
	return nil
}
