package overtaken

import (
	"slices"
	"sync"
	"time"

	"dfs/internal/base/lineage"
)

// gateways are the programs that only pass on the calls of their clients. The kernel's threads do so too: nfsd, ksmbd and
// those of loop devices.
var gateways = []string{"smbd", "ganesha.nfsd"}

// Caller returns the process that acts in a request. It is nil for a gateway, unless a descriptor stands in for it.
func Caller(r *lineage.Request) *lineage.Process {
	p := r.Process()
	if p.IsKernel || p.PID != 0 && slices.Contains(gateways, p.Program.Name) {
		return nil
	}
	return p
}

// Lock describes a file lock that was granted.
type Lock struct {
	Ino     uint64
	Name    string // may be empty
	IsFlock bool
	// IsWhole says that it covers the whole file. Such a lock often protects a job, and one of a few bytes a database.
	IsWhole bool
}

// Holder is the process that has a descriptor's file lock.
type Holder struct {
	*lineage.Process
	lock Lock

	mu    sync.Mutex
	heirs map[lineage.ID]bool // whether a process has inherited the descriptor from a holder that has ended
	heir  *lineage.Process    // the last one that has
}

// NewHolder returns the holder of a lock that caller has got through a descriptor of the thread opener. That is last, if
// last stands for the same. last may be nil.
func NewHolder(last *Holder, caller *lineage.Process, opener uint32, l Lock) *Holder {
	holder := caller
	for p := caller; l.IsFlock && p != nil; p = p.Parent {
		if p.PID == opener { // in `(flock 9; job) 9>FILE`, the caller has ended before the job begins
			holder = p
		}
	}
	if last != nil && last.ID == holder.ID && last.lock == l {
		return last
	}
	return &Holder{Process: holder, lock: l}
}

// FindHeir looks whether p or an ancestor has the descriptor of a holder that has ended, as a daemon does. It reads /proc
// once for each. A process that is younger than startedBy has opened the file itself.
func (h *Holder) FindHeir(p *lineage.Process, startedBy time.Duration) {
	if !h.HasEnded() {
		return
	}
	h.mu.Lock()
	if h.heirs == nil || len(h.heirs) > filesMax {
		h.heirs = map[lineage.ID]bool{}
	}
	var unknown []*lineage.Process
	for ; p != nil; p = p.Parent {
		if _, isKnown := h.heirs[p.ID]; !isKnown && p.Start <= startedBy {
			unknown = append(unknown, p)
		}
	}
	h.mu.Unlock()
	for _, p := range unknown {
		isHeir := p.HasOpen(h.lock.Ino, h.lock.Name)
		h.mu.Lock()
		h.heirs[p.ID] = isHeir
		if isHeir {
			h.heir = p
		}
		h.mu.Unlock()
	}
}

// Covers reports whether p relies on the lock. It does not wait, and knows only the heirs that FindHeir has found.
func (h *Holder) Covers(p *lineage.Process) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for ancestor := p; ancestor != nil; ancestor = ancestor.Parent {
		if ancestor.ID == h.ID || h.heirs[ancestor.ID] {
			return h.lock.IsWhole || ancestor.Program.ID == p.Program.ID
		}
	}
	return false
}

// Living returns the process to name in a message.
func (h *Holder) Living() *lineage.Process {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.heir != nil {
		return h.heir
	}
	return h.Process
}
