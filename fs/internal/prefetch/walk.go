package prefetch

import (
	"cmp"
	"iter"
	"slices"
	"time"
)

const (
	// walkListings is how many listings make a walk: that of a directory, and two below it.
	walkListings = 3
	// walkPause ends a walk. A person who opens one folder after another takes longer.
	walkPause = time.Second
	// leadFirst is how many inodes a new walk may fetch. walkLeadMax bounds that later, if the caches are large enough.
	leadFirst, walkLeadMax = 512, 2048
	// lateLead is added for a directory that was listed before it had arrived. So many inodes cost about a round trip.
	lateLead = 128
	// dataWeight is how many inodes a file counts as, if its content is fetched too.
	dataWeight = 4
	// needListings is for how many listings a walk keeps a need other than Attrs, after the program has shown it.
	needListings = 8
)

// subdir is a directory as its parent lists it.
type subdir struct {
	ino, cookie uint64
	name        string
	entries     int // or a guess
}

// order is how a program goes through the subdirectories: find takes them as listed, and ls -R by name.
type order uint8

const (
	unsorted order = iota
	asListed
	byName
)

func (o order) compare(a, b subdir) int {
	if o == byName {
		return cmp.Compare(a.name, b.name)
	}
	return cmp.Compare(a.cookie, b.cookie)
}

// directory is one that a walk has listed, or may list.
type directory struct {
	subdir
	walk     *walk
	parent   *directory
	depth    int
	unlisted []*directory // its subdirectories
	sorted   order        // of unlisted
	previous subdir       // the subdirectory that was listed last
	isListed bool
	batches  [needs]*Batch // that have fetched its entries; a batch of any need stands for Attrs too
	uses     [needs]int    // of its entries, by the program
}

// cost is the lead that a fetch of the entries takes.
func (d *directory) cost() int {
	if d.walk.need == Data {
		return dataWeight*d.entries + 1
	}
	return d.entries + 1
}

// below yields the known directories below d that are still to be listed, depth first.
func (d *directory) below(yield func(*directory) bool) bool {
	if d.sorted != d.walk.order {
		d.sorted = d.walk.order
		slices.SortFunc(d.unlisted, func(a, b *directory) int { return d.sorted.compare(a.subdir, b.subdir) })
	}
	for _, sub := range d.unlisted {
		if !yield(sub) || !sub.below(yield) {
			return false
		}
	}
	return true
}

// walk is the listings in one tree, as by ls -R, find or grep -r.
type walk struct {
	at       *directory // listed last
	lastUse  time.Time
	listings int // since the last pause
	order    order
	need     Need
	needLeft int // listings until need is Attrs again
	// lead is how many more inodes may be fetched. A listing returns what its directory has cost. Beyond that, the lead
	// grows only while the program has to wait. So a program that stops leaves the rest of the tree alone.
	lead int
	// topDepth is that of the highest directory whose tree the program goes through. It keeps rm -r from locking the trees
	// beside its own, which an earlier listing has found.
	topDepth int
	// heldElsewhere counts the entries that the program has needed and a batch could not lock, since the last pause.
	heldElsewhere int
}

// takesOver reports whether the tree is another mount's, as after a copy. Each listing would then wait for revokes.
// Exclusive locks are left to the takeovers of groups, which spare busy files.
func (w *walk) takesOver() bool { return w.heldElsewhere >= takeoverMisses && w.need != Exclusive }

func (w *walk) isActive() bool {
	return w.listings >= walkListings && time.Since(w.lastUse) < walkPause
}

// enter records the listing of d.
func (w *walk) enter(d *directory, leadMax int) {
	w.topDepth = min(w.topDepth, d.depth-1)
	if time.Since(w.lastUse) >= walkPause {
		*w = walk{order: w.order, lead: leadFirst, topDepth: d.depth}
	}
	w.at = d
	w.lastUse = time.Now()
	w.listings++
	w.needLeft--
	if w.needLeft < 0 {
		w.need = Attrs
	}
	gain := d.cost()
	if b := d.batches[w.need]; b == nil || b.isRunning() {
		gain += lateLead
	}
	w.lead = min(w.lead+gain, leadMax)
	d.isListed = true
	if p := d.parent; p != nil {
		p.unlisted = slices.DeleteFunc(p.unlisted, func(sub *directory) bool { return sub == d })
		w.learnOrder(p.previous, d.subdir)
		p.previous = d.subdir
	}
}

// learnOrder takes the order that explains two listings in a row, if only one does.
func (w *walk) learnOrder(first, second subdir) {
	fitsNames, fitsCookies := byName.compare(first, second) < 0, asListed.compare(first, second) < 0
	switch {
	case fitsNames && !fitsCookies:
		w.order = byName
	case fitsCookies && !fitsNames:
		w.order = asListed
	}
}

// use records that the program needs an entry of d. If it reads or changes a quarter of them, it will probably do the
// same in the next directories.
func (w *walk) use(d *directory, need Need) {
	if time.Since(w.lastUse) < walkPause {
		w.lastUse = time.Now()
	}
	d.uses[need]++
	if need != Attrs && d.uses[need] == max(d.entries/usedPart, 2) {
		if beginsChanges := need == Exclusive && w.need != need; beginsChanges {
			w.topDepth = d.depth
		}
		w.need = need
		w.needLeft = needListings
	}
}

// wanted yields the directories that are still to be fetched, in the order in which the program will probably list them.
func (w *walk) wanted() iter.Seq[*directory] {
	return func(yield func(*directory) bool) {
		visit := func(d *directory) bool { return !w.wants(d) || yield(d) }
		for d := w.at; d != nil && d.depth >= w.topDepth && d.below(visit); {
			d = d.parent
		}
	}
}

func (w *walk) wants(d *directory) bool {
	b := d.batches[w.need]
	isFetched := b != nil && (b.takeover || !w.takesOver())
	return d.entries > 0 && !isFetched
}
