package lockserver

import (
	"cmp"
	"slices"
	"time"

	"dfs/internal/vocab/lockstate"
)

const (
	contentionSlices = 6   // into which lockstate.ContentionPeriod is divided
	contentionKeys   = 512 // counters of one slice
	contentionSlice  = lockstate.ContentionPeriod / contentionSlices
)

// contention counts recent revokes per inode in bounded memory. Each slice of the period is a Misra-Gries summary:
// it keeps every inode that has more than 1/contentionKeys of the slice's revokes. The zero value is ready for use.
type contention struct {
	slices [contentionSlices]struct {
		begun  time.Time
		counts map[LockID]uint64
	}
	newest int
}

func (c *contention) add(now time.Time, id LockID) {
	s := &c.slices[c.newest]
	if s.counts == nil || now.Sub(s.begun) >= contentionSlice {
		c.newest = (c.newest + 1) % contentionSlices
		s = &c.slices[c.newest]
		s.begun, s.counts = now, map[LockID]uint64{}
	}
	if s.counts[id] > 0 || len(s.counts) < contentionKeys {
		s.counts[id]++
		return
	}
	for other := range s.counts { // each decrement undoes an increment, so the amortized cost is constant
		if s.counts[other]--; s.counts[other] == 0 {
			delete(s.counts, other)
		}
	}
}

// has reports whether a slice has a counter for id.
func (c *contention) has(id LockID) bool {
	for i := range c.slices {
		if c.slices[i].counts[id] > 0 {
			return true
		}
	}
	return false
}

// top returns the most revoked inodes of the period that ends now.
func (c *contention) top(now time.Time) []lockstate.Contended {
	total := map[LockID]uint64{}
	for _, s := range c.slices {
		if now.Sub(s.begun) < lockstate.ContentionPeriod {
			for id, n := range s.counts {
				total[id] += n
			}
		}
	}
	list := make([]lockstate.Contended, 0, len(total))
	for id, n := range total {
		list = append(list, lockstate.Contended{Inode: uint64(id), Revokes: n})
	}
	slices.SortFunc(list, func(a, b lockstate.Contended) int {
		return cmp.Or(cmp.Compare(b.Revokes, a.Revokes), cmp.Compare(a.Inode, b.Inode))
	})
	return list[:min(len(list), lockstate.ContendedMax)]
}
