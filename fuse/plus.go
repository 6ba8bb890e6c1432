package fuse

import (
	"math"
	"sync/atomic"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

const (
	// plusEntries is how many entries of a listing get attributes before a LOOKUP shows that its reader wants them.
	plusEntries = 256
	// plusSlots is the number of directories that plusPolicy can track. Directories that collide get fewer attributes.
	plusSlots = 256
)

// plusPolicy decides which READDIRPLUS replies carry attributes. Attributes save a LOOKUP for each file that the reader
// uses, but cost a lock and an inode for each file that it does not use.
//
// The kernel's own policy (FUSE_READDIRPLUS_AUTO) requests attributes for the first buffer only, which may hold 25
// entries. A program that lists a directory before it calls stat then sends a LOOKUP for each of the other files.
type plusPolicy struct {
	slots [plusSlots]struct {
		dir  atomic.Uint64
		left atomic.Int64 // entries that still get attributes
	}
}

// plusCapabilities leaves the choice to the kernel if it may not cache attributes.
func plusCapabilities(o Options) uint64 {
	if o.Uncached {
		return gofuse.CAP_READDIRPLUS_AUTO
	}
	return 0
}

// wanted reports whether the reply for the entries of dir from offset on gets attributes.
func (p *plusPolicy) wanted(dir, offset uint64) bool {
	s := &p.slots[dir%plusSlots]
	switch other := s.dir.Swap(dir) != dir; {
	case offset == 0:
		s.left.Store(plusEntries)
	case other:
		s.left.Store(0)
	}
	return s.left.Load() > 0
}

// listed counts one entry of a reply.
func (p *plusPolicy) listed(dir uint64) { p.slots[dir%plusSlots].left.Add(-1) }

// lookedUp gives attributes to the rest of the current listing of dir.
func (p *plusPolicy) lookedUp(dir uint64) {
	if s := &p.slots[dir%plusSlots]; s.dir.Load() == dir {
		s.left.Store(math.MaxInt64)
	}
}
