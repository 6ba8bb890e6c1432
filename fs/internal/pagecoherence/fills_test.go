package pagecoherence

import (
	"math/rand"
	"testing"
	"time"
)

const testPage = 4096

// TestFillsAreKept: after random fills and invalidations, the log knows every page that is still filled, and stays bounded.
func TestFillsAreKept(t *testing.T) {
	const pages = 64
	r := rand.New(rand.NewSource(1))
	var log fillLog
	var filled [pages]bool
	mark := func(s Span, value bool) {
		for page := s.From / testPage; page < s.To/testPage; page++ {
			filled[page] = value
		}
	}
	for i := range 20_000 {
		from := uint64(r.Intn(pages))
		s := Span{from * testPage, min(from+1+uint64(r.Intn(8)), pages) * testPage}
		if r.Intn(3) > 0 {
			log.add(s, true)
			mark(s, true)
			if r.Intn(2) == 0 {
				log.fills[len(log.fills)-1].at = time.Now().Add(-time.Minute)
			}
		} else {
			overtaken := log.filledSince(&Write{pages: s, direct: true})
			log.remove(overtaken)
			mark(overtaken, false)
			for page := s.From / testPage; page < s.To/testPage; page++ {
				if filled[page] {
					t.Fatalf("step %d: a write to %v invalidates %v, but page %d is filled too", i, s, overtaken, page)
				}
			}
		}
		if len(log.fills) > fillsMax {
			t.Fatalf("step %d: the log holds %d fills", i, len(log.fills))
		}
	}
}
