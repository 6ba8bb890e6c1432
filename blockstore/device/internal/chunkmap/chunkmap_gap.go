package chunkmap

import (
	"bytes"
	"sync"
)

// gapCache remembers one range of keys in which the committed map has no chunk.
//
// New files get rising vdisk numbers, so their chunks all fall into one such range. Without the cache, each new file
// would cost a bbolt transaction that finds nothing.
type gapCache struct {
	mu       sync.Mutex
	commits  uint64
	from, to []byte // from is nil if no gap is known; to is nil if the gap ends with the map
}

// contains reports whether key lies in the gap. Otherwise the caller may search the map, and pass commits to remember.
func (g *gapCache) contains(key []byte) (absent bool, commits uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.from != nil && bytes.Compare(key, g.from) >= 0 && (g.to == nil || bytes.Compare(key, g.to) < 0), g.commits
}

// remember records that a search for key stopped at next, unless a commit has ended since the search began.
func (g *gapCache) remember(commits uint64, key, next []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if commits == g.commits {
		g.from, g.to = key, bytes.Clone(next[:min(len(next), mapKeySize)]) // a layer's key is longer than its chunk's
	}
}

// invalidate is called when a commit has ended. Until then the frozen delta hides the chunks that the commit adds.
func (g *gapCache) invalidate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.commits++
	g.from, g.to = nil, nil
}
