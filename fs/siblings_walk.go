package fs

import (
	"context"
	"syscall"

	"dfs/fs/internal/locality"
	"dfs/fs/layout"
)

const (
	// walkCreditMax is the most inodes that a walk fetches without a further listing, if the caches are large enough.
	walkCreditMax = 2048
	// entriesGuess stands for the size of a directory whose inode is not cached.
	entriesGuess = 32
)

func (s *siblings) initWalks() {
	ss := s.ss
	s.walks.CreditMax = min(walkCreditMax, ss.nodes.limit/8, ss.cache.Limit()/smallFileBlocks)
	s.walks.IsReading = func() bool { return ss.reader.waiting.Load() > 0 }
	s.walks.Start = func(b *locality.Batch) {
		s.spawn(b, func(ctx context.Context) {
			b.Run(ctx, func() { s.fetchDirs(ctx, b) })
			s.walks.Finished(b)
		})
	}
}

// beforeListing is called, with nothing locked, when a listing with attributes begins.
func (s *siblings) beforeListing(dir uint64) {
	if s.hasRoom() && s.ss.s.isFar() {
		s.walks.Listing(dir, s.entriesOf(dir))
	}
}

// listed passes the subdirectories among some entries of dir to its walk.
func (s *siblings) listed(dir uint64, entries []DirEntry) {
	var subdirs []locality.Subdir
	for _, e := range entries {
		if ino := uint64(e.Ino); e.Type == syscall.S_IFDIR && e.Name != "." && e.Name != ".." {
			subdirs = append(subdirs, locality.Subdir{Ino: ino, Cookie: e.Cookie, Name: e.Name, Entries: s.entriesOf(ino)})
		}
	}
	s.walks.Found(dir, subdirs)
}

func (s *siblings) entriesOf(dir uint64) int {
	if in := s.ss.nodes.peekInode(dir); in != nil {
		return int(min(in.Dir.Entries, layout.LinkMax))
	}
	return entriesGuess
}

// fetchDirs runs the batch of a walk. Like fetch, it ignores errors.
func (s *siblings) fetchDirs(ctx context.Context, b *locality.Batch) {
	ss := s.ss
	dirs := ss.nodesOf(b.Dirs)
	defer ss.putAll(dirs)
	if s.loadFree(ctx, dirs, locality.Attrs) != nil { // usually the previous batch has brought them
		return
	}
	s.loadSmall(ctx, dirs, locality.Attrs)
	var inos []uint64
	entries := make([][]DirEntry, len(dirs))
	for i, dir := range b.Dirs {
		if isFull := len(inos) >= locality.GroupMax; !isFull {
			entries[i] = s.children(ctx, locality.Group{Dir: dir, To: locality.CookieEnd})
			inos = appendInos(inos, entries[i])
		}
	}
	nodes := ss.nodesOf(inos)
	defer ss.putAll(nodes)
	if s.loadFree(ctx, nodes, b.Need) != nil {
		return
	}
	s.loadSmall(ctx, nodes, b.Need)
	if b.Need != locality.Attrs {
		s.loadMaps(ctx, nodes)
	}
	for i, dir := range b.Dirs {
		s.listed(dir, entries[i])
	}
}
