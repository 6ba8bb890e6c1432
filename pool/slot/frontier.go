package slot

// Frontier is how far a table has handed out stamps, segments and slots, or how far a disk has used them.
// A disk follows only committed tables. So a disk that is ahead of the current table proves that the store went back in time.
type Frontier struct {
	Stamp   Stamp             // the newest
	Segment SegmentID         // the newest
	Ends    map[SegmentID]int // of some segments, the slot that follows the last used one
}

// IsAheadOf reports whether f has anything that other has not reached.
func (f Frontier) IsAheadOf(other Frontier) bool {
	for segment, end := range f.Ends {
		if limit, isKnown := other.Ends[segment]; isKnown && end > limit {
			return true
		}
	}
	return f.Stamp.Compare(other.Stamp) > 0 || f.Segment > other.Segment
}

// Timeline returns the newest timeline that f has seen.
func (f Frontier) Timeline() Timeline { return max(f.Stamp.Timeline, f.Segment.Timeline()) }
