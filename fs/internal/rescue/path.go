package rescue

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"dfs/fs/layout"
	"dfs/internal/base/escape"
)

const (
	// depthMax bounds a path. Names that were seen at different times can form a loop.
	depthMax = 2048
	// formerNamesMax is how many names of files, and how many of directories, FormerNames keeps at least.
	formerNamesMax = 1 << 14
	// shownBytesMax bounds a path in a message.
	shownBytesMax = 512
	// extensionBytesMax is the length up to which a name's extension stays behind its suffix.
	extensionBytesMax = 16
)

// place is the last name of a path. Without a parent it is the root, or an inode whose name is not known.
type place struct {
	ino    uint64
	name   string
	parent *place
}

// places builds paths that share their directories.
type places struct {
	entryOf func(ino uint64) (Entry, bool)
	dirs    map[uint64]*place
}

func newPlaces(entryOf func(ino uint64) (Entry, bool)) places {
	return places{entryOf: entryOf, dirs: map[uint64]*place{}}
}

func (ps places) of(ino uint64) *place {
	e, ok := ps.entryOf(ino)
	if !ok || ino == layout.RootIno {
		return &place{ino: ino}
	}
	return ps.at(ino, e)
}

func (ps places) at(ino uint64, e Entry) *place {
	dir := ps.dirs[e.Dir]
	if dir == nil {
		ps.dirs[e.Dir] = &place{ino: e.Dir} // ends a loop
		dir = ps.of(e.Dir)
		ps.dirs[e.Dir] = dir
	}
	return &place{ino: ino, name: e.Name, parent: dir}
}

// names returns the known names of the path, and the inode at which they begin.
func (p *place) names() (top uint64, names []string) {
	for ; p.parent != nil && len(names) < depthMax; p = p.parent {
		names = append(names, p.name)
	}
	slices.Reverse(names)
	return p.ino, names
}

// String is for messages. It leaves out the beginning of a long path.
func (p *place) String() string {
	top, names := p.names()
	if len(names) == 0 && top != layout.RootIno {
		return fmt.Sprintf("inode %d", top)
	}
	text := "/" + strings.Join(names, "/")
	if len(text) > shownBytesMax {
		return "…" + strings.ToValidUTF8(text[len(text)-shownBytesMax:], "")
	}
	if top != layout.RootIno {
		return "…" + text
	}
	return text
}

// Path returns the path of an inode for a message, as far as entryOf knows it.
func Path(ino uint64, entryOf func(ino uint64) (Entry, bool)) string {
	return newPlaces(entryOf).of(ino).String()
}

// withSuffix adds a suffix, and the number of any try but the first, to a name. It shortens the name if they do not fit.
func withSuffix(name, suffix string, try int) string {
	if suffix != "" {
		suffix = " (" + suffix + ")"
	}
	if try > 1 {
		suffix += fmt.Sprintf(" (%d)", try)
	}
	extension := path.Ext(name)
	if extension == name || len(extension) > extensionBytesMax {
		extension = ""
	}
	stem := strings.TrimSuffix(name, extension)
	if room := layout.NameMax - len(suffix) - len(extension); len(stem) > room {
		stem = escape.Shorten(stem, room-len("…"))
	}
	return stem + suffix + extension
}

// FormerNames keeps the names of the inodes that the file server has stopped caching. The kernel goes on using such an
// inode without a new lookup. The zero value is empty. It is safe for concurrent use.
type FormerNames struct {
	mu sync.Mutex
	// Directories are apart, so that a scan of many files does not displace them.
	dirs, others recentEntries
}

// recentEntries has the last formerNamesMax entries, and up to as many before them.
type recentEntries struct{ newer, older map[uint64]Entry }

// Add notes the name of an inode.
func (n *FormerNames) Add(ino uint64, e Entry, mayBeDir bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to, other := &n.others, &n.dirs
	if mayBeDir {
		to, other = other, to
	}
	delete(other.newer, ino)
	delete(other.older, ino)
	if to.newer == nil || len(to.newer) == formerNamesMax {
		to.older = to.newer
		to.newer = map[uint64]Entry{}
	}
	to.newer[ino] = e
}

// Get returns the name that was last added for an inode.
func (n *FormerNames) Get(ino uint64) (Entry, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, entries := range [...]map[uint64]Entry{n.dirs.newer, n.dirs.older, n.others.newer, n.others.older} {
		if e, ok := entries[ino]; ok {
			return e, true
		}
	}
	return Entry{}, false
}
