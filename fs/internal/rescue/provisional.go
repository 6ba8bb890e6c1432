package rescue

import (
	"fmt"
	"slices"

	"dfs/fs/layout"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/away"
)

// A mount that may be killed at any moment keeps a provisional copy: the bundle that it would save if it ended now. The
// session goes on sending meanwhile. After a kill, the next mount loads the copy like any other bundle, and skips the
// files that have reached their place.

// Watch names the session whose changes a provisional copy holds. The Rescuer has taken all earlier sessions.
func (r *Rescuer) Watch(remains func() Ended) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.session = remains
}

// mark is the state of the unsent changes at one moment.
type mark struct {
	journal     *Journal
	changeCount uint64
	writeBacks  uint64 // refused or deferred
	unsentCount int
}

// isOutdatedBy reports whether the copy must be written again. Files that were sent matter only if they were the last,
// or if the others may fit now.
func (p *provisional) isOutdatedBy(now mark) bool {
	hasChanges := now.journal != p.updated.journal || now.changeCount != p.updated.changeCount ||
		now.writeBacks != p.updated.writeBacks
	countMatters := now.unsentCount == 0 || p.updated.unsentCount == 0 || p.failure != nil
	return hasChanges || countMatters && now.unsentCount != p.updated.unsentCount
}

// mark is cheap, unlike unsent.
func (r *Rescuer) mark() mark {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.session()
	deferred := len(e.Deferred())
	j := e.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	j.forget(j.durable())
	count := len(r.waiting) + len(r.restrictions) + len(j.order) + len(j.moves) + len(j.access) + len(r.pages) + deferred
	return mark{journal: j, changeCount: j.changeCount, writeBacks: r.writeBacks + uint64(deferred), unsentCount: count}
}

// unsent returns what the Rescuer would hold if the session ended now.
func (r *Rescuer) unsent() (storedChanges, []*file) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.session()
	pages := r.pages.with(e.Deferred()) // before the Journal, to which a deferred write-back may pass
	j := e.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	l, files := r.newLoss(e.At), []*file(nil)
	if !r.IsFull() { // see Take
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
	restrictions := slices.Concat(r.restrictions, lostRestrictions(j.access, j.durable()))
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
	whole map[fileState]bool

	updated mark  // from just before the last update
	failure error // of that update
}

func (p *provisional) exists() bool { return p.Path != "" }

// set forgets the data of the files, which may take much memory.
func (p *provisional) set(w written) {
	p.Output = w.Output
	p.whole = map[fileState]bool{}
	for _, f := range w.whole {
		p.whole[f.state()] = true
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
	if now := s.r.mark(); s.copy.isOutdatedBy(now) {
		hadCopy := s.copy.exists()
		changes, files := s.r.unsent()
		_, err := s.renewCopy(changes, s.fresh(files))
		if err != nil && s.copy.failure == nil {
			s.r.log.Warn("cannot save all unsent files on this machine; the others are lost unless they are sent in time",
				"cause", err)
		} else if err == nil && !hadCopy && s.copy.exists() {
			s.r.log.Info("the unsent files have a provisional copy until they are sent", "dir", s.opts.SaveTo)
		}
		s.copy.updated = now
		s.copy.failure = err
	}
	return away.CopyState{Exists: s.copy.exists(), IsComplete: s.copy.failure == nil}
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
