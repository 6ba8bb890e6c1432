package overtaken

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"dfs/fs/internal/rescue"
	"dfs/internal/base/lineage"
	"dfs/internal/vocab/lockstate"
)

// filesMax is how many of a program's last files are remembered. It also bounds the new files of refused programs.
const filesMax = 1 << 14

// Guard applies the rules to one mount.
type Guard struct {
	isArmed  atomic.Bool // a session has ended
	onRefuse func(Refusal)

	mu        sync.Mutex
	files     map[rescue.Entry]*file
	programs  map[lineage.ID]*program
	pruneAt   int
	lostLocks map[*Descriptor]bool
	contested map[uint64]bool // the directories in which programs were overtaken
	made      map[uint64]bool // the inodes that refused programs have made
}

// program has written or locked a file.
type program struct {
	*lineage.Process
	written  int             // counts the files that it has written
	lockDirs map[uint64]bool // it uses file locks there
	refusal  Refusal         // by rule 2, or the last one by rule 3
}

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

// New returns a Guard that calls onRefuse, under its lock, when a rule begins to refuse a program.
func New(onRefuse func(Refusal)) *Guard {
	return &Guard{onRefuse: onRefuse, files: map[rescue.Entry]*file{}, programs: map[lineage.ID]*program{},
		lostLocks: map[*Descriptor]bool{}, contested: map[uint64]bool{}, made: map[uint64]bool{}}
}

// IsArmed reports whether a session has ended. Until then, the Guard refuses nothing.
func (g *Guard) IsArmed() bool { return g.isArmed.Load() }

// SessionEnded arms the Guard. lost has the inodes with changes that may be undone.
func (g *Guard) SessionEnded(lost map[uint64]bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.prune()
	clear(g.made) // other mounts may know them by now
	if len(g.refusals()) == 0 {
		clear(g.contested)
	}
	for _, f := range g.files {
		f.mayBeUndone = f.mayBeUndone || lost[f.ino]
		for _, w := range f.writers {
			w.state = max(w.state, inDoubt)
		}
	}
	g.isArmed.Store(true)
}

// Refusals lists the programs that are refused now, by their pids.
func (g *Guard) Refusals() []Refusal {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.refusals()
}

func (g *Guard) refusals() (all []Refusal) {
	for d := range g.lostLocks {
		all = append(all, d.lock.refusal())
	}
	for _, p := range g.programs {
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
func (g *Guard) refusalOf(p *lineage.Process) *Refusal {
	if known := g.programs[p.Program.ID]; known != nil && known.isRefused() {
		return new(known.refusal)
	}
	for d := range g.lostLocks {
		if d.lock.covers(p) {
			return new(d.lock.refusal())
		}
	}
	return nil
}

func (p *program) isRefused() bool { return p.refusal.Cause == lockstate.ChangedInPlace }

// programOf returns the record of p's program, which it adds if needed.
func (g *Guard) programOf(p *lineage.Process) *program {
	if len(g.files)+len(g.programs) > g.pruneAt {
		g.prune()
	}
	known := g.programs[p.Program.ID]
	if known == nil {
		known = &program{Process: p.Program}
		g.programs[known.ID] = known
	}
	return known
}

// prune forgets the programs that have ended, and the older files of those that have written very many.
func (g *Guard) prune() {
	maps.DeleteFunc(g.programs, func(_ lineage.ID, p *program) bool { return p.HasEnded() })
	for name, f := range g.files {
		g.forgetWriters(name, f, func(w *writer) bool {
			return g.programs[w.program.ID] != w.program || w.program.written-w.turn > filesMax
		})
	}
	g.pruneAt = 1024 + 2*(len(g.files)+len(g.programs))
}
