package pagecoherence

// Span is the byte range [From, To) of a file.
type Span struct{ From, To uint64 }

// WholeFile covers every byte that a file can have. It ends on a page boundary for every page size.
var WholeFile = Span{0, 1 << 63}

// Empty reports whether s has no byte.
func (s Span) Empty() bool { return s.From >= s.To }

func (s Span) intersect(other Span) Span { return Span{max(s.From, other.From), min(s.To, other.To)} }

// PageSize is the size of the kernel's pages in bytes. The kernel locks, fills and invalidates whole pages.
type PageSize uint64

// Pages widens s to whole pages.
func (p PageSize) Pages(s Span) Span {
	size := uint64(p)
	return Span{s.From / size * size, (s.To + size - 1) / size * size}
}

// LastPartial returns the part of a buffered write that lies in its last page, the only page that the kernel may keep
// locked during the write. The result is empty if the write covers that page, because a full page is not kept locked.
func (p PageSize) LastPartial(write Span) Span {
	size := uint64(p)
	last := Span{max(write.From, (write.To-1)/size*size), write.To}
	if last.To-last.From == size {
		return Span{}
	}
	return last
}
