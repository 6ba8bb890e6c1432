package fs

// inodeSetWordsMax bounds an inodeSet to about 2 MiB.
const inodeSetWordsMax = 1 << 16

// inodeSet is a set of inode numbers that takes one bit for each where they lie together. When full, it ignores additions.
type inodeSet struct {
	words map[uint64]uint64 // by ino / 64
}

func (s *inodeSet) add(ino uint64) {
	if s.words == nil {
		s.words = map[uint64]uint64{}
	}
	if word := s.words[ino/64]; word != 0 || len(s.words) < inodeSetWordsMax {
		s.words[ino/64] = word | 1<<(ino%64)
	}
}

// remove reports whether ino was in the set.
func (s *inodeSet) remove(ino uint64) bool {
	word, bit := s.words[ino/64], uint64(1)<<(ino%64)
	switch {
	case word&bit == 0:
		return false
	case word == bit:
		delete(s.words, ino/64)
	default:
		s.words[ino/64] = word &^ bit
	}
	return true
}
