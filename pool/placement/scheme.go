package placement

import "dfs/pool/slot"

// Scheme is the layouts that new data may get. The widest ones are filled first, in the domains with the most room. With
// free space f(i), that gives the minimum over j from 0 to Spare of
//
//	WidthMax · (Σ f without the j largest) / (WidthMax + Spare − j)
type Scheme struct {
	Spare    int // shards beyond the data shards
	WidthMax int // 1 for whole copies
}

// On returns the scheme for so many working domains. Only too few domains lower Spare; a lack of room never does.
func (s Scheme) On(domains int) Scheme {
	s.Spare = min(s.Spare, domains-1)
	return s
}

// Widest returns the greatest width that so many domains allow, and at least 1.
func (s Scheme) Widest(domains int) int { return max(1, min(s.WidthMax, domains-s.Spare)) }

// Fill returns the data that fits into the domains' free space, and the most space that this takes in one domain. It
// ignores the slots' heads.
func (s Scheme) Fill(free map[string]uint64) (usable, mostPerDomain uint64) {
	for width := s.WidthMax; width >= 1; width-- {
		left := make(map[string]uint64, len(free))
		for domain, f := range free {
			left[domain] = f - min(f, mostPerDomain)
		}
		perShard := Usable(left, width+s.Spare)
		usable += uint64(width) * perShard
		mostPerDomain += perShard
	}
	return usable, mostPerDomain
}

// Slots returns the number of full slots that the disks can take.
func (s Scheme) Slots(disks []Disk) (slots uint64) {
	left := make([]uint64, len(disks))
	for i, d := range disks {
		left[i] = d.Free
	}
	for width := s.WidthMax; width >= 1; width-- {
		blocks, free := uint64(slot.SlotBlocks(width)), map[string]uint64{}
		for i, d := range disks {
			free[d.Domain] += left[i] / blocks
		}
		fit, taken := Usable(free, width+s.Spare), map[string]uint64{}
		for i, d := range disks { // a domain takes at most one shard of each slot
			n := min(left[i]/blocks, fit-taken[d.Domain])
			taken[d.Domain] += n
			left[i] -= n * blocks
		}
		slots += fit
	}
	return slots
}
