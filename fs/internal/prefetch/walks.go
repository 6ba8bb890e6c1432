package prefetch

import "sync"

const (
	// entriesMax is the size of the largest directory that a walk fetches. A larger one is left to its slices.
	entriesMax = batchBlocksMax - batchInodes
	// directoriesMax bounds the directories that all walks know.
	directoriesMax = 1 << 14
	// listedKept is how many listed directories stay known, for the uses of their entries.
	listedKept = 64
)

// walks fetches trees ahead of the programs that walk them. One batch takes the entries of many directories, and finds
// the subdirectories for the next one. So a tree costs a round trip for each level, whatever its inode numbers are.
type walks struct {
	budget    *Budget
	run       func(*Batch) // must not block or call back
	isReading func() bool  // see Cluster
	leadMax   int          // see walk.lead

	mu     sync.Mutex
	known  map[uint64]*directory
	listed []*directory // oldest first
}

// listing records that a program begins to list a directory with so many entries.
func (ws *walks) listing(dir uint64, entries int) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	d := ws.known[dir]
	if d == nil || d.isListed {
		d = ws.addRoot(dir)
	}
	if wasGuessedTooSmall := entries > max(d.entries, batchInodes); wasGuessedTooSmall {
		clear(d.batches[:])
	}
	d.entries = entries
	ws.keepListed(d)
	w := d.walk
	w.enter(d, ws.leadMax)
	if w.isActive() && w.wants(d) && ws.fits(d) && ws.budget.batches.Load() < 2*runningMax {
		ws.start([]*directory{d}) // beyond the budget, because the program waits for it
	}
	ws.advanceLocked(w)
}

func (ws *walks) addRoot(dir uint64) *directory {
	if ws.known == nil || len(ws.known) >= directoriesMax {
		ws.known = map[uint64]*directory{}
	}
	ws.known[dir] = &directory{ino: dir, walk: &walk{order: asListed}}
	return ws.known[dir]
}

func (ws *walks) keepListed(d *directory) {
	ws.listed = append(ws.listed, d)
	if len(ws.listed) <= listedKept {
		return
	}
	if oldest := ws.listed[0]; ws.known[oldest.ino] == oldest {
		delete(ws.known, oldest.ino)
	}
	ws.listed = ws.listed[1:]
}

// found records subdirectories of dir, which a listing or a batch has met.
func (ws *walks) found(dir uint64, subdirs []subdir) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	parent := ws.known[dir]
	if parent == nil {
		return
	}
	for _, sub := range subdirs {
		if old := ws.known[sub.ino]; old != nil && old.walk == parent.walk || len(ws.known) >= directoriesMax {
			continue
		}
		d := &directory{subdir: sub, walk: parent.walk, parent: parent, depth: parent.depth + 1}
		ws.known[sub.ino] = d
		parent.unlisted = append(parent.unlisted, d)
		parent.sorted = unsorted
	}
}

// use records that a program needs an entry of dir. It returns the batch in which a walk fetches that entry, or nil.
// The batch may have finished.
func (ws *walks) use(dir uint64, need Need, isHeldElsewhere bool) *Batch {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	d := ws.known[dir]
	if d == nil {
		return nil
	}
	d.walk.use(d, need)
	if isHeldElsewhere {
		d.walk.heldElsewhere++
	}
	if !d.walk.isActive() {
		return nil
	}
	return d.batches[need]
}

// advance starts as many batches as the walk's lead and the budget allow. w may be nil.
func (ws *walks) advance(w *walk) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.advanceLocked(w)
}

func (ws *walks) advanceLocked(w *walk) {
	for w != nil && w.isActive() {
		room := min(ws.room(), w.lead, batchInodes)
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
func (ws *walks) fits(d *directory) bool {
	whole, _ := ws.budget.roomForInodes()
	return d.entries <= min(max(whole, batchInodes), entriesMax)
}

// room returns how many more inodes may be on their way. A slow link gets one batch at a time, when it is idle.
func (ws *walks) room() int {
	running := ws.budget.batches.Load()
	yields := ws.budget.isSlow() && (running > 0 || ws.isReading())
	if yields || running >= rulesFor(ws.budget.link().RoundTrip()).walkBatches {
		return 0
	}
	_, free := ws.budget.roomForInodes()
	return free
}

func (ws *walks) start(dirs []*directory) {
	w := dirs[0].walk
	b := &Batch{walk: w, group: group{to: cookieEnd}, need: w.need, takeover: w.takesOver()}
	inodes := 0
	for _, d := range dirs {
		b.dirs = append(b.dirs, d.subdir)
		d.batches[Attrs] = b
		d.batches[w.need] = b
		inodes += d.entries
		w.lead -= d.cost()
	}
	b.begin(ws.budget, inodes)
	ws.run(b)
}
