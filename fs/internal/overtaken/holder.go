package overtaken

import (
	"slices"

	"dfs/internal/base/lineage"
)

// relays are the programs that only pass on the calls of their clients. The kernel's threads do so too: nfsd, ksmbd and
// those of loop devices.
var relays = []string{"smbd", "ganesha.nfsd"}

// Caller returns the process that acts in a request without a descriptor. It is nil for a relay.
func Caller(r *lineage.Request) *lineage.Process {
	p := r.Process()
	if p.IsKernel || slices.Contains(relays, p.Program.Name) {
		return nil
	}
	return p
}

// Holder is the process that has a descriptor's file lock.
type Holder struct {
	*lineage.Process
	ino  uint64
	name string
}

// NewHolder returns the holder of a lock that caller requests through a descriptor of the thread opener. The file's
// name may be empty.
func NewHolder(caller *lineage.Process, opener uint32, isFlock bool, ino uint64, name string) Holder {
	h := Holder{Process: caller, ino: ino, name: name}
	for p := caller; isFlock && p != nil; p = p.Parent {
		if p.PID == opener { // in `(flock 9; job) 9>FILE`, the caller has ended before the job begins
			h.Process = p
		}
	}
	return h
}

// Relier returns the eldest of p and its ancestors that relies on the lock, or nil. That is the holder. After the
// holder's end, it is whoever has inherited the descriptor, as a daemon does. Relier may read /proc.
func (h Holder) Relier(p *lineage.Process) (relier *lineage.Process) {
	if descends(p, h.Process) {
		return h.Process
	}
	for hasEnded := h.HasEnded(); hasEnded && p != nil; p = p.Parent {
		if p.HasOpen(h.ino, h.name) {
			relier = p
		}
	}
	return relier
}

// descends reports whether p is the ancestor, or one of its descendants.
func descends(p, ancestor *lineage.Process) bool {
	for ; p != nil; p = p.Parent {
		if p.ID == ancestor.ID {
			return true
		}
	}
	return false
}
