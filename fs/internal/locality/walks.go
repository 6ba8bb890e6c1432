package locality

import (
	"sync"
	"time"

	"dfs/internal/base/blockio"
	"dfs/internal/base/progress"
)

const (
	// EntriesMax is the size of the largest directory that a walk fetches. A larger one is left to its slices.
	EntriesMax = 3 * GroupMax
	// directoriesMax bounds the directories that all walks know.
	directoriesMax = 1 << 14
	// listedKept is how many listed directories stay known, for the uses of their entries.
	listedKept = 64
	// slowBatch is the duration from which a batch would hold up a program's own reads.
	slowBatch = progress.WindowTime / 2
)

// Walks fetches trees ahead of the programs that walk them. One batch takes the entries of many directories, and finds
// the subdirectories for the next one. So a tree costs a round trip for each level, whatever its inode numbers are.
type Walks struct {
	// Start must have the batch run in the background, and then call Finished. It must not block or call Walks itself.
	Start func(*Batch)
	// IsReading reports whether the session waits for any read.
	IsReading func() bool
	// BudgetMax is the most inodes that a walk may fetch without a further listing.
	BudgetMax int

	mu      sync.Mutex
	known   map[uint64]*directory
	listed  []*directory // oldest first
	window  progress.Window
	running int
	queued  int64 // the bytes of the running batches, at a block for each inode
	isSlow  bool  // the last batch has taken slowBatch
}

// Listing records that a program begins to list a directory with so many entries.
func (ws *Walks) Listing(dir uint64, entries int) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	d := ws.known[dir]
	if d == nil || d.isListed {
		d = ws.addRoot(dir)
	}
	if wasGuessedTooSmall := entries > max(d.Entries, GroupMax); wasGuessedTooSmall {
		clear(d.batches[:])
	}
	d.Entries = entries
	ws.keepListed(d)
	w := d.walk
	w.enter(d, ws.BudgetMax)
	if w.isActive() && w.wants(d) && ws.fits(d) && ws.running < RunningMax {
		ws.start([]*directory{d}) // beyond the window, because the program waits for it
	}
	ws.advance(w)
}

func (ws *Walks) addRoot(dir uint64) *directory {
	if ws.known == nil || len(ws.known) >= directoriesMax {
		ws.known = map[uint64]*directory{}
	}
	ws.known[dir] = &directory{Subdir: Subdir{Ino: dir}, walk: &walk{order: asListed}}
	return ws.known[dir]
}

func (ws *Walks) keepListed(d *directory) {
	ws.listed = append(ws.listed, d)
	if len(ws.listed) <= listedKept {
		return
	}
	if oldest := ws.listed[0]; ws.known[oldest.Ino] == oldest {
		delete(ws.known, oldest.Ino)
	}
	ws.listed = ws.listed[1:]
}

// Found records subdirectories of dir, which a listing or a batch has met.
func (ws *Walks) Found(dir uint64, subdirs []Subdir) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	parent := ws.known[dir]
	if parent == nil {
		return
	}
	for _, sub := range subdirs {
		if old := ws.known[sub.Ino]; old != nil && old.walk == parent.walk || len(ws.known) >= directoriesMax {
			continue
		}
		d := &directory{Subdir: sub, walk: parent.walk, parent: parent}
		ws.known[sub.Ino] = d
		parent.unlisted = append(parent.unlisted, d)
		parent.sorted = unsorted
	}
}

// Use records that a program needs an entry of dir. It returns the batch in which a walk fetches that entry, or nil.
// The batch may have finished.
func (ws *Walks) Use(dir uint64, need Need) *Batch {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	d := ws.known[dir]
	if d == nil {
		return nil
	}
	d.walk.use(d, need)
	if !d.walk.isActive() {
		return nil
	}
	return d.batches[need]
}

// Advance starts the batches for what b has found, while b goes on.
func (ws *Walks) Advance(b *Batch) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.advance(b.flight.walk)
}

// Finished records the end of a batch, and starts the next ones.
func (ws *Walks) Finished(b *Batch) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	took := time.Since(b.started)
	ws.window.Note(b.flight.bytes, b.flight.queued, took)
	ws.isSlow = took >= slowBatch
	ws.running--
	ws.queued -= b.flight.bytes
	ws.advance(b.flight.walk)
}

// flight is what a batch takes of the window.
type flight struct {
	walk          *walk
	bytes, queued int64 // see progress.Window.Note
}

// advance starts as many batches as the walk's budget and the link allow.
func (ws *Walks) advance(w *walk) {
	for w.isActive() {
		room := min(ws.room(), w.budget, GroupMax)
		if room <= 0 {
			return
		}
		var dirs []*directory
		for d := range w.wanted() {
			if !ws.fits(d) {
				continue
			}
			dirs = append(dirs, d)
			room -= d.cost()
			if room <= 0 {
				break
			}
		}
		if len(dirs) == 0 {
			return
		}
		ws.start(dirs)
	}
}

// fits reports whether the link can take all entries of d at once.
func (ws *Walks) fits(d *directory) bool {
	return d.Entries <= min(max(int(ws.window.Bytes()/blockio.BlockSize), GroupMax), EntriesMax)
}

// room returns how many more inodes may be on their way. A slow link gets one batch at a time, when it is idle.
func (ws *Walks) room() int {
	yields := ws.isSlow && (ws.running > 0 || ws.IsReading())
	if yields || ws.running >= RunningMax {
		return 0
	}
	return int((ws.window.Bytes() - ws.queued) / blockio.BlockSize)
}

func (ws *Walks) start(dirs []*directory) {
	w := dirs[0].walk
	b := newBatch(w.need)
	cost := 0
	for _, d := range dirs {
		b.Dirs = append(b.Dirs, d.Subdir)
		d.batches[Attrs] = b
		d.batches[w.need] = b
		cost += d.cost()
	}
	bytes := int64(cost) * blockio.BlockSize
	w.budget -= cost
	ws.running++
	ws.queued += bytes
	b.flight = flight{walk: w, bytes: bytes, queued: ws.queued}
	ws.Start(b)
}
