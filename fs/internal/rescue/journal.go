package rescue

import (
	"slices"
	"sync"

	"dfs/fs/layout"
	"dfs/wal"
)

// Entry is a name in a directory.
type Entry struct {
	Dir  uint64
	Name string
}

// Change is what one operation does to one inode.
type Change struct {
	Old, New *layout.Inode // never changed again; Old is nil for a new file
	Modifies bool          // it changes the contents
	Cleared  []wal.Span    // the blocks that it frees or fills with zeros
	Linked   Entry         // the name that it adds, or zero
	Unlinked Entry         // the name that it removes, or zero
	Exempt   bool          // its loss is no reason for a rescue
	By       User
	Access   *AccessChange // or nil

	Truncates          bool
	WriteOff, WriteEnd uint64 // of a write that is no append
}

func (c Change) isMove() bool { return c.Linked != Entry{} && c.Unlinked != Entry{} }

// version tells the states of a file apart. It leaves out Inode.Change, which also rises when data moves to the pool.
type version struct {
	ctime, mtime layout.Time
	size         uint64
}

func versionOf(in *layout.Inode) version { return version{in.Ctime, in.Mtime, in.Size} }

// span is the bytes [off, end) of a file.
type span struct{ off, end uint64 }

// step sums up the changes of one file in one generation, which becomes durable as a whole.
type step struct {
	gen           wal.Gen
	before, after version
	modifies      bool
	cleared       []span // of whole blocks
}

// link is a name that a file got in a generation, and still has.
type link struct {
	Entry
	gen wal.Gen
}

// history is the changes of one file that may not be durable.
type history struct {
	in      layout.Inode // after the last one; a copy, so that damage to the cached inode cannot spoil the rescue
	steps   []step
	links   []link
	writers []writer // the latest one last
}

// forget drops what is durable.
func (h *history) forget(durable wal.Gen) {
	for len(h.steps) > 0 && h.steps[0].gen <= durable {
		h.steps = h.steps[1:]
	}
	for len(h.links) > 0 && h.links[0].gen <= durable {
		h.links = h.links[1:]
	}
	for len(h.writers) > 0 && h.writers[0].gen <= durable {
		h.writers = h.writers[1:]
	}
}

// needsRescue reports whether the loss of all steps would cost the file contents or a name.
func (h *history) needsRescue() bool {
	return h.in.Nlink > 0 && (h.modifies() || len(h.links) > 0)
}

func (h *history) modifies() bool {
	return slices.ContainsFunc(h.steps, func(s step) bool { return s.modifies })
}

func (h *history) add(gen wal.Gen, c Change) {
	if len(h.steps) == 0 || h.steps[len(h.steps)-1].gen != gen {
		first := step{gen: gen}
		if c.Old != nil {
			first.before = versionOf(c.Old)
		}
		h.steps = append(h.steps, first)
	}
	h.in = *c.New
	s := &h.steps[len(h.steps)-1]
	s.after = versionOf(c.New)
	if !c.Exempt && (c.Modifies || c.Old == nil) {
		s.modifies = true
		h.noteWriter(gen, c)
	}
	for _, blocks := range c.Cleared {
		if blocks.Block < layout.DataBlocksMax {
			s.clear(span{blocks.Block * blockSize, min(blocks.Block+blocks.Count, layout.DataBlocksMax) * blockSize})
		}
	}
	if c.Old != nil && c.New.Size < c.Old.Size { // a large truncation frees its blocks only in later operations
		s.clear(span{(c.New.Size + blockSize - 1) / blockSize * blockSize, layout.MaxFileSize})
	}
	if c.Unlinked != (Entry{}) {
		h.links = slices.DeleteFunc(h.links, func(l link) bool { return l.Entry == c.Unlinked })
	}
	if c.Linked != (Entry{}) && !c.Exempt {
		h.links = append(h.links, link{c.Linked, gen})
		h.noteWriter(gen, c)
	}
}

func (s *step) clear(bytes span) {
	if len(s.cleared) == 0 || s.cleared[len(s.cleared)-1] != bytes {
		s.cleared = append(s.cleared, bytes)
	}
}

// Journal holds one session's changes until they are durable. So the log's limit bounds it. It is safe for
// concurrent use.
type Journal struct {
	durable func() wal.Gen

	mu     sync.Mutex
	files  map[uint64]*history // nil once Rescuer.Take has them
	order  []stepOf            // oldest first
	moves  []moveStep          // of all but regular files, oldest first
	access []accessStep        // oldest first

	lastRemoval wal.Gen // of a name, or by a truncation
	changeCount uint64  // rises whenever a provisional copy becomes outdated
}

// stepOf identifies a step.
type stepOf struct {
	ino uint64
	gen wal.Gen
}

// NewJournal returns an empty Journal. durable reports the newest durable generation of the log.
func NewJournal(durable func() wal.Gen) *Journal {
	return &Journal{durable: durable, files: map[uint64]*history{}}
}

// Note adds the changes of one operation. It calls apply, which puts that operation into the cache. So Rescuer.Take sees
// the operation in both places or in neither.
func (j *Journal) Note(gen wal.Gen, changes []Change, apply func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	apply()
	if j.files == nil {
		return
	}
	j.forget(j.durable())
	for _, c := range changes {
		if !c.Exempt {
			j.changeCount++
		}
		if c.Access != nil && !c.Exempt {
			j.access = append(j.access, accessStep{c.Access, gen, c.New.Ino, c.New.Btime, c.New.Mtime, j.lastRemoval})
		}
		if c.Unlinked != (Entry{}) || c.Truncates {
			j.lastRemoval = gen
		}
		if !c.New.IsRegular() {
			if c.Unlinked != (Entry{}) && !c.Exempt {
				j.moves = append(j.moves, moveStep{gen, c.New.Ino, c.Unlinked, c.Linked, c.By.orOwner(c.New)})
			}
			continue
		}
		h := j.files[c.New.Ino]
		if h == nil {
			h = &history{}
			j.files[c.New.Ino] = h
		}
		steps := len(h.steps)
		h.add(gen, c)
		if len(h.steps) > steps {
			j.order = append(j.order, stepOf{c.New.Ino, gen})
		}
	}
}

func (j *Journal) forget(durable wal.Gen) {
	for len(j.moves) > 0 && j.moves[0].gen <= durable {
		j.moves = j.moves[1:]
	}
	for len(j.access) > 0 && j.access[0].gen <= durable {
		j.access = j.access[1:]
	}
	for len(j.order) > 0 && j.order[0].gen <= durable {
		ino := j.order[0].ino
		j.order = j.order[1:]
		if h := j.files[ino]; h != nil {
			h.forget(durable)
			if len(h.steps) == 0 {
				delete(j.files, ino)
			}
		}
	}
}

// close makes the Journal drop all changes, also later ones. The caller holds j.mu.
func (j *Journal) close() {
	j.files, j.order, j.moves, j.access = nil, nil, nil, nil
	j.changeCount++
}

// atRisk returns the files that need a rescue if nothing after durable is applied. The caller holds j.mu.
func (j *Journal) atRisk(durable wal.Gen) (files []*history) {
	for _, h := range j.files {
		h.forget(durable)
		if h.needsRescue() {
			files = append(files, h)
		}
	}
	return files
}

// AtRisk returns the inode numbers of the files that would need a rescue if the session ended now, in ascending order.
func (j *Journal) AtRisk() (inos []uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, h := range j.atRisk(j.durable()) {
		inos = append(inos, h.in.Ino)
	}
	slices.Sort(inos)
	return inos
}
