package rescue

import (
	"fmt"
	"slices"
	"time"

	"dfs/fs/layout"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/away"
)

// A mount that may be killed at any moment keeps a provisional copy: the bundle that it would save if it ended now. The
// session goes on sending meanwhile. After a kill, the next mount loads the copy like any other bundle, and skips the
// files that have reached their place.
//
// The next mount cannot tell a change that was lost from one that was applied and then reversed. It would repeat a
// chmod 600 after a chmod 644, or rescue a file that its user has removed. So the copy is written again before anybody
// learns of such a later change (Supersede), and loses its files once they are sent (TrimCopy).

// copyRetry is the time after which a copy that has failed is tried again, because the disk may have got room.
const copyRetry = 10 * time.Second

// scope says which of the unsent changes a copy holds.
type scope bool

const (
	allChanges     scope = true
	outsideJournal scope = false // those that a flush does not send: lost ones, and deferred write-backs
)

// Watch names the session whose changes a provisional copy holds. The Rescuer has taken all earlier sessions.
func (r *Rescuer) Watch(remains func() Ended) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.session = remains
}

// mark is the state of the unsent changes at one moment.
type mark struct {
	journal     *Journal // nil if none of its changes counts
	changeCount uint64
	lastLoss    *loss
	writeBacks  uint64 // refused or deferred
	unsentCount int
}

// isOutdatedBy reports whether the copy must be written again. Files that were sent matter only if they were the last,
// or if the others may fit now.
func (p *provisional) isOutdatedBy(now mark) bool {
	hasChanges := now.journal != p.updated.journal || now.changeCount != p.updated.changeCount ||
		now.lastLoss != p.updated.lastLoss || now.writeBacks != p.updated.writeBacks
	countMatters := now.unsentCount == 0 || p.updated.unsentCount == 0 || p.failure != nil
	return hasChanges || p.isRetryDue() || countMatters && now.unsentCount != p.updated.unsentCount
}

func (p *provisional) isRetryDue() bool {
	return p.failure != nil && time.Since(p.updatedAt) >= copyRetry
}

// mark is cheap, unlike unsent.
func (r *Rescuer) mark(of scope) mark {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.session()
	deferred := len(e.Deferred())
	j := e.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.forget(j.durable())
	m := mark{lastLoss: r.lastLoss, writeBacks: r.writeBacks + uint64(deferred),
		unsentCount: len(r.waiting) + len(r.restrictions) + len(r.pages) + deferred}
	if steps := len(j.order) + len(j.moves) + len(j.access); of == allChanges && steps > 0 {
		m.journal = j
		m.changeCount = j.changeCount
		m.unsentCount += steps
	}
	return m
}

// unsent returns what the Rescuer would hold if the session ended now.
func (r *Rescuer) unsent(of scope) (storedChanges, []*file) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.session()
	pages := r.pages.with(e.Deferred()) // before the Journal, to which a deferred write-back may pass
	j := e.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	l, files := r.newLoss(e.At), []*file(nil)
	if of == allChanges && !r.IsFull() { // see Take
		l, files = r.collect(e, j.durable)
	}
	if isTaken := j.files == nil; isTaken && r.lastLoss != nil {
		l = r.lastLoss
	}
	files = slices.Concat(r.waiting, files)
	for _, s := range pages.sorted() {
		others, _, withPages := s.layOver(files, l)
		files = append(others, withPages...)
	}
	restrictions := slices.Clone(r.restrictions)
	if of == allChanges {
		restrictions = append(restrictions, lostRestrictions(j.access, j.durable())...)
	}
	return storedChanges{restrictions}, files
}

// fileState tells the states of a file apart, and those of a note.
type fileState struct {
	ino, change uint64
	ctime       layout.Time
	writer      User
	moves       string
	pageBytes   int64
}

func (f *file) state() fileState {
	return fileState{f.in.Ino, f.in.Change, f.in.Ctime, f.writer, fmt.Sprint(f.moves), f.pageBytes}
}

// provisional is the Spool's provisional copy.
type provisional struct {
	unsent.Output
	whole  map[fileState]bool
	inodes map[uint64]bool // of its files, moves and restrictions

	updated   mark // from just before the last update
	updatedAt time.Time
	failure   error // of that update
}

func (p *provisional) exists() bool { return p.Path != "" }

// set forgets the data of the files, which may take much memory.
func (p *provisional) set(w written) {
	p.Output = w.Output
	p.whole = map[fileState]bool{}
	p.inodes = map[uint64]bool{}
	for _, f := range w.whole {
		p.whole[f.state()] = true
		p.inodes[f.in.Ino] = true
		for _, m := range f.moves {
			p.inodes[m.Ino] = true
		}
	}
	for _, n := range w.restrictions {
		p.inodes[n.Ino] = true
	}
}

// split returns the files that the copy has in their present state, and the others.
func (p *provisional) split(files []*file) (held, lacking []*file) {
	for _, f := range files {
		if p.whole[f.state()] {
			held = append(held, f)
		} else {
			lacking = append(lacking, f)
		}
	}
	return held, lacking
}

// isInTheWayOf reports whether the disk can take all the files only if the copy is removed first. That happens when the
// copy is full of files that have been sent since.
func (p *provisional) isInTheWayOf(files []*file) bool {
	_, lacking := p.split(files)
	free, size := p.Room()
	return bytesOf(lacking) > free && bytesOf(files) <= free+size
}

// bytesOf returns a little more than the files take in a bundle.
func bytesOf(files []*file) (sum int64) {
	for _, f := range files {
		sum += f.bytes
	}
	return sum
}

// UpdateCopy brings the provisional copy up to date, and deletes it once nothing is unsent. It costs little if nothing
// has changed. It does nothing after Save, or without a directory to save to.
func (s *Spool) UpdateCopy() away.CopyState {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasSaved || s.opts.SaveTo == "" {
		return away.CopyState{}
	}
	if s.copy.isOutdatedBy(s.r.mark(allChanges)) {
		s.writeCopy(allChanges)
	}
	return away.CopyState{Exists: s.copy.exists(), IsComplete: s.copy.failure == nil}
}

// TrimCopy takes all that has been sent out of the provisional copy, and adds no newer change. So a steady writer keeps
// no copy alive. It calls flush, which makes the session's changes durable, only if there is something to take out.
func (s *Spool) TrimCopy(flush func() error) {
	if !s.mayHaveCopy.Load() {
		return
	}
	s.mu.Lock()
	path, left := s.copy.Path, s.r.mark(outsideJournal)
	isDue := s.copy.exists() && (s.copy.updated != left || s.copy.isRetryDue())
	s.mu.Unlock()
	if !isDue || flush() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// A newer copy has changes that the flush has missed. So has the Journal, if a deferred write-back has passed to it.
	if isCovered := s.copy.Path == path && s.r.mark(outsideJournal) == left; isCovered && !s.hasSaved {
		s.writeCopy(outsideJournal)
	}
}

// Supersede writes the provisional copy again if it holds a change of ino. The caller has the inode's lock. It has just
// removed, moved or truncated the inode or changed its access, or it is about to let another mount do so.
// The result is false if the old copy stays, as on a full disk.
func (s *Spool) Supersede(ino uint64) bool {
	if !s.mayHaveCopy.Load() {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.hasSaved || !s.copy.inodes[ino] {
		return true
	}
	old := s.copy.Path
	s.writeCopy(allChanges)
	return s.copy.Path != old
}

// writeCopy replaces the provisional copy. The caller holds s.mu.
func (s *Spool) writeCopy(of scope) {
	s.mayHaveCopy.Store(true) // before the look at the changes, so that each later one waits in Supersede
	hadCopy := s.copy.exists()
	now := s.r.mark(of)
	changes, files := s.r.unsent(of)
	_, err := s.renewCopy(changes, s.fresh(files))
	if err != nil && s.copy.failure == nil {
		s.r.log.Warn("cannot save all unsent files on this machine; the others are lost unless they are sent in time",
			"cause", err)
	} else if err == nil && !hadCopy && s.copy.exists() {
		s.r.log.Info("the unsent files have a provisional copy until they are sent", "dir", s.opts.SaveTo)
	}
	s.copy.updated = now
	s.copy.updatedAt = time.Now()
	s.copy.failure = err
	s.mayHaveCopy.Store(s.copy.exists())
}

// renewCopy is replaceCopy, but gives up an old copy that is in the way. isOld says that an error has left the old copy.
func (s *Spool) renewCopy(changes storedChanges, files []*file) (isOld bool, err error) {
	hadCopy := s.copy.exists()
	err = s.replaceCopy(changes, files)
	if err != nil && hadCopy && s.copy.isInTheWayOf(files) {
		s.removeCopy()
		return false, s.replaceCopy(changes, files)
	}
	return err != nil && hadCopy, err
}

// replaceCopy removes the old copy only when the new one is whole and durable, or when there is nothing to save. A first
// copy stays even if it is cut short.
func (s *Spool) replaceCopy(changes storedChanges, files []*file) error {
	if !s.copy.exists() {
		first, err := s.write(unsent.Create, changes, files)
		s.copy.set(first)
		return err
	}
	next, err := s.write(unsent.CreateDraft, changes, files)
	if err == nil && next.Path != "" {
		err = next.Publish()
	}
	if err != nil {
		_ = next.Remove() // the next mount removes a draft too
		next.Close()
		return err
	}
	s.removeCopy()
	s.copy.set(next)
	return nil
}

func (s *Spool) removeCopy() {
	if err := s.copy.Remove(); err != nil {
		s.r.log.Warn("an outdated provisional copy stays, so the next mount may rescue spare files",
			"bundle", s.copy.Path, "cause", err)
	}
	s.copy.Close()
	s.copy.set(written{})
}
