package overtaken

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"dfs/fs/internal/rescue"
	"dfs/fs/layout"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/lockstate"
)

// filesMax is how many of a program's last files are remembered. It also bounds the smaller tables.
const filesMax = 1 << 14

// Tracker applies the rules to one mount.
type Tracker struct {
	session  atomic.Uint64 // see Session; written under mu
	isArmed  atomic.Bool
	onRefuse func(Refusal)

	mu        sync.Mutex
	inodes    map[uint64]*file
	names     map[rescue.Entry]*file // those of inodes that have a name
	programs  map[lineage.ID]*program
	pruneAt   int
	lostLocks map[*Descriptor]bool
	contested map[uint64]bool        // the directories in which programs were overtaken
	made      map[uint64]layout.Time // the inodes that refused programs have made, with their mtimes
}

// program has written or locked a file.
type program struct {
	*lineage.Process
	files    int             // how many it has become an author of
	lockDirs map[uint64]bool // it uses file locks there
	refusal  Refusal         // by rule 2, or the last one by rule 3
}

func (p *program) isRefusedForGood() bool { return p.refusal.Cause == lockstate.ChangedInPlace }

// Refusal names a refused program, and the file in which it was overtaken.
type Refusal struct {
	Process *lineage.Process
	File    rescue.Entry
	Cause   lockstate.RefusalCause
}

// Program returns what status shows of r.
func (r Refusal) Program() lockstate.RefusedProgram {
	return lockstate.RefusedProgram{Name: r.Process.Name, PID: r.Process.PID, Cause: r.Cause}
}

// New returns a Tracker that calls onRefuse, under its lock, when a rule begins to refuse a program.
func New(onRefuse func(Refusal)) *Tracker {
	return &Tracker{onRefuse: onRefuse, inodes: map[uint64]*file{}, names: map[rescue.Entry]*file{},
		programs: map[lineage.ID]*program{}, lostLocks: map[*Descriptor]bool{}, contested: map[uint64]bool{},
		made: map[uint64]layout.Time{}}
}

// IsArmed reports whether a session or a file lock was ever lost. Until then, the Tracker refuses nothing.
func (t *Tracker) IsArmed() bool { return t.isArmed.Load() }

// Session returns the number of the session that begins now. It tells the calls apart that outlast their session's end.
func (t *Tracker) Session() uint64 { return t.session.Load() }

// SessionEnded puts all authors in doubt. lost has the inodes with changes that may be undone.
func (t *Tracker) SessionEnded(lost map[uint64]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.prune()
	if len(t.refusals()) == 0 {
		clear(t.contested)
	}
	for ino, f := range t.inodes {
		f.doubt(lost[ino])
	}
	t.session.Add(1)
	t.isArmed.Store(true)
}

// Refusals lists the programs that are refused now, by their pids.
func (t *Tracker) Refusals() []Refusal {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.refusals()
}

func (t *Tracker) refusals() (all []Refusal) {
	for d := range t.lostLocks {
		all = append(all, d.lockRefusal())
	}
	for _, p := range t.programs {
		if p.refusal.Process != nil && !p.HasEnded() {
			all = append(all, p.refusal)
		}
	}
	slices.SortFunc(all, func(a, b Refusal) int {
		return cmp.Or(cmp.Compare(a.Process.PID, b.Process.PID), cmp.Compare(a.File.Name, b.File.Name))
	})
	return slices.CompactFunc(all, func(a, b Refusal) bool { return a.Process.ID == b.Process.ID })
}

// refusalOf applies rules 1 and 2.
func (t *Tracker) refusalOf(p *lineage.Process) *Refusal {
	if known := t.programs[p.Program.ID]; known != nil && known.isRefusedForGood() {
		return new(known.refusal)
	}
	for d := range t.lostLocks {
		if d.holder.Covers(p) {
			return new(d.lockRefusal())
		}
	}
	return nil
}

func (t *Tracker) refuse(p *program, name rescue.Entry, cause lockstate.RefusalCause) {
	refusal := Refusal{Process: p.Process, File: name, Cause: cause}
	if !p.isRefusedForGood() && p.refusal != refusal {
		p.refusal = refusal
		t.onRefuse(refusal)
	}
}

// programOf returns the record of p's program, which it adds if needed.
func (t *Tracker) programOf(p *lineage.Process) *program {
	if len(t.inodes)+len(t.programs) > t.pruneAt {
		t.prune()
	}
	known := t.programs[p.Program.ID]
	if known == nil {
		known = &program{Process: p.Program}
		t.programs[known.ID] = known
	}
	return known
}

// prune forgets the programs that have ended, and the older files of those that have written very many.
func (t *Tracker) prune() {
	maps.DeleteFunc(t.programs, func(_ lineage.ID, p *program) bool { return p.HasEnded() })
	for _, f := range t.inodes {
		f.authors = slices.DeleteFunc(f.authors, func(a *author) bool {
			return t.programs[a.program.ID] != a.program || a.program.files-a.filesThen > filesMax
		})
		if len(f.authors) == 0 {
			t.forget(f)
		}
	}
	t.pruneAt = 1024 + 2*(len(t.inodes)+len(t.programs))
}
