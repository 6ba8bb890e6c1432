package pagecoherence

import "sync"

// sizeState has the bounds of the size that the kernel has, or will have once it has applied all replies.
type sizeState struct {
	mu           sync.Mutex
	isKnown      bool // min is set: the kernel has been told a size
	tooLarge     bool // the file has shrunk, and the kernel may not have accepted a reply since
	min, max     uint64
	isOpening    bool // see BeforeTruncatingOpen
	hasEmptyPage bool // see RemoveEmptyPage
}

func (s *sizeState) bounds() (least, most uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.min, s.max
}

// assume notes the first size that the kernel is told. The kernel accepts that one: it takes an open descriptor or a
// revoke to make it discard a reply, and either would have come after an earlier size.
func (s *sizeState) assume(size uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isKnown {
		s.growLocked(size)
	}
}

// note notes a size that the kernel may take.
func (s *sizeState) note(size uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tooLarge = s.tooLarge || size < s.max
	s.min, s.max = min(s.min, size), max(s.max, size)
}

// grow notes that the kernel's size is at least size.
func (s *sizeState) grow(size uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.growLocked(size)
}

// leftEmptyPage notes a raise. After a shrink only the reply can set the size, and an invalidation would discard it.
func (s *sizeState) leftEmptyPage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasEmptyPage = !s.tooLarge
}

func (s *sizeState) setOpening(isOpening bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isOpening = isOpening
}

// accepted notes that the kernel has accepted a reply since the last revoke. While the file is open, a write can still
// have made the kernel discard it, so the lower bound stays.
func (s *sizeState) accepted(size uint64, isOpen func() bool) {
	least, _ := s.bounds()
	isCertain := least == size || !isOpen()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.max, s.tooLarge = size, false
	if isCertain {
		s.growLocked(size)
	}
}

func (s *sizeState) growLocked(size uint64) {
	s.isKnown = true
	s.max = max(s.max, size)
	if !s.isOpening {
		s.min = max(s.min, size)
	}
}

// set replaces the bounds.
func (s *sizeState) set(bounds Span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isKnown = true
	s.min, s.max = bounds.From, bounds.To
}

// mayHaveFallen notes that a late reply may have set an old size.
func (s *sizeState) mayHaveFallen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.min = 0
}

// revoked notes that the kernel has no pages any more.
func (s *sizeState) revoked() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hasEmptyPage = false
}
