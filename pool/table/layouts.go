package table

import (
	"iter"
	"math/bits"
	"slices"

	"dfs/pool/slot"
)

// NoLayout is the number of spare shards of a segment without any counted copy. It is below that of any layout.
const NoLayout = -slot.WidthMax

// Widths yields the width of each of the segment's layouts, in ascending order.
func (s *Segment) Widths() iter.Seq[int] {
	return func(yield func(int) bool) {
		var widths uint
		for _, c := range s.Copies {
			widths |= 1 << c.Shard.Width()
		}
		for widths != 0 && yield(bits.TrailingZeros(widths)) {
			widths &= widths - 1
		}
	}
}

// Spread returns as many of a layout's counted copies as possible that have different shards, and lie in different
// failure domains. One failure costs at most one of them. All whole copies count as different shards.
func (t *Table) Spread(s *Segment, width int, counts func(Copy) bool) []Copy {
	return t.Domains().AppendSpread(make([]Copy, 0, len(s.Copies)), s, width, counts)
}

// AppendSpread appends the result of Table.Spread.
func (d Domains) AppendSpread(spread []Copy, s *Segment, width int, counts func(Copy) bool) []Copy {
	positions, areApart := d.counted(s, width, counts)
	if !areApart {
		return append(spread, d.match(s, width, counts)...)
	}
	for ; positions != 0; positions &= positions - 1 {
		spread = append(spread, s.Copies[bits.TrailingZeros64(positions)])
	}
	return spread
}

// CountSpread returns the length of Table.Spread. It usually takes no memory.
func (d Domains) CountSpread(s *Segment, width int, counts func(Copy) bool) int {
	if positions, areApart := d.counted(s, width, counts); areApart {
		return bits.OnesCount64(positions)
	}
	return len(d.match(s, width, counts))
}

// counted returns the positions in s.Copies of a layout's counted copies, as bits. It gives up if two of them share a
// shard or a domain.
func (d Domains) counted(s *Segment, width int, counts func(Copy) bool) (positions uint64, areApart bool) {
	var indexes uint
	domains := make([]domain, 0, CopiesMax)
	for i, c := range s.Copies {
		if c.Shard.Width() != width || !counts(c) {
			continue
		}
		domain := d.of(c.Disk)
		isTwin := c.Shard != slot.Whole && indexes>>c.Shard.Index()&1 != 0
		if isTwin || slices.Contains(domains, domain) {
			return 0, false
		}
		domains = append(domains, domain)
		indexes |= 1 << c.Shard.Index()
		positions |= 1 << i
	}
	return positions, true
}

// match is Spread for any copies.
func (d Domains) match(s *Segment, width int, counts func(Copy) bool) []Copy {
	m := matching{candidates: make([]placed, 0, CopiesMax), chosen: make([]placed, 0, CopiesMax)}
	for _, c := range s.Copies {
		if c.Shard.Width() == width && counts(c) {
			m.candidates = append(m.candidates, placed{c, d.of(c.Disk)})
		}
	}
	for _, c := range m.candidates {
		isChosen := func(other placed) bool { return other.Shard == c.Shard }
		if c.Shard == slot.Whole || !slices.ContainsFunc(m.chosen, isChosen) {
			m.tried = 0
			m.add(c.Shard)
		}
	}
	spread := make([]Copy, len(m.chosen))
	for i, c := range m.chosen {
		spread[i] = c.Copy
	}
	return spread
}

type placed struct {
	Copy
	domain domain
}

// matching pairs shards with domains, by augmenting paths.
type matching struct {
	candidates, chosen []placed
	tried              uint64 // positions in chosen
}

// add finds a domain for a shard. It may move chosen shards to their twins in other domains.
func (m *matching) add(shard slot.Shard) bool {
	holderOf := func(c placed) int {
		return slices.IndexFunc(m.chosen, func(other placed) bool { return other.domain == c.domain })
	}
	for _, c := range m.candidates {
		if c.Shard == shard && holderOf(c) < 0 {
			m.chosen = append(m.chosen, c)
			return true
		}
	}
	for _, c := range m.candidates {
		i := holderOf(c)
		if c.Shard != shard || m.tried>>i&1 != 0 {
			continue
		}
		m.tried |= 1 << i
		if m.add(m.chosen[i].Shard) {
			m.chosen[i] = c
			return true
		}
	}
	return false
}

// SpareShards returns how many failures the best layout survives, if only the counted copies exist. It is negative if
// their Spread is too small in every layout.
func (t *Table) SpareShards(s *Segment, counts func(Copy) bool) int {
	return t.Domains().SpareShards(s, counts)
}

// SpareShards is Table.SpareShards in these domains.
func (d Domains) SpareShards(s *Segment, counts func(Copy) bool) int {
	spare := NoLayout
	for width := range s.Widths() {
		spare = max(spare, d.CountSpread(s, width, counts)-width)
	}
	return spare
}

// Decodes reports whether the counted copies have enough different shards of one layout, in whatever domains.
func (s *Segment) Decodes(counts func(Copy) bool) bool {
	var indexes [slot.WidthMax + 1]uint // by width
	for _, c := range s.Copies {
		if width := c.Shard.Width(); counts(c) {
			indexes[width] |= 1 << c.Shard.Index()
			if bits.OnesCount(indexes[width]) == width {
				return true
			}
		}
	}
	return false
}

// Holds reports whether the copy is known to hold a live or dropped slot.
func (c Copy) Holds(n int) bool { return !c.Pending && !c.Missing.Has(n) }

// Classes divides the live and dropped slots into sets whose slots lie on the same copies. It yields one slot of each
// set, and the set.
func (s *Segment) Classes() iter.Seq2[int, slot.Set] {
	return func(yield func(int, slot.Set) bool) {
		for rest := s.Held(); rest != ""; {
			n, class := rest.End()-1, rest
			for _, c := range s.Copies {
				if c.Missing.Has(n) {
					class = class.Intersect(c.Missing)
				} else {
					class = class.Minus(c.Missing)
				}
			}
			if !yield(n, class) {
				return
			}
			rest = rest.Minus(class)
		}
	}
}

// Lacking returns the live and dropped slots of which the counted copies are not known to hold enough shards.
func (s *Segment) Lacking(counts func(Copy) bool) (lacking slot.Set) {
	if s.Decodes(func(c Copy) bool { return c.Complete() && counts(c) }) {
		return ""
	}
	for n, class := range s.Classes() {
		if !s.Decodes(func(c Copy) bool { return c.Holds(n) && counts(c) }) {
			lacking = lacking.Union(class)
		}
	}
	return lacking
}
