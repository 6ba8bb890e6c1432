package fs

import (
	"context"
	"slices"
	"syscall"

	"dfs/fs/internal/locality"
	"dfs/fs/layout"
)

const (
	// walkBudgetMax is the most inodes that a walk fetches without a further listing, if the caches are large enough.
	walkBudgetMax = 2048
	// walkBucketsMax holds locality.EntriesMax long names.
	walkBucketsMax = 64
	// entriesGuess stands for the size of a directory whose inode is not cached.
	entriesGuess = 32
)

func (s *siblings) initWalks() {
	ss := s.ss
	s.walks.BudgetMax = min(walkBudgetMax, ss.nodes.limit/8, ss.cache.Limit()/smallFileBlocks)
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
	if !s.ss.s.isFar() {
		return
	}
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
	entries := s.listDirs(ctx, b.Dirs)
	nodes := s.ss.nodesOf(inosOf(slices.Concat(entries...)))
	defer s.ss.putAll(nodes)
	if s.loadFree(ctx, nodes, b.Need) != nil {
		return
	}
	for i, found := range entries {
		s.listed(b.Dirs[i].Ino, found)
	}
	if b.Need == locality.Attrs {
		return
	}
	s.walks.Advance(b)
	files := slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool {
		in := n.in.Load()
		return in == nil || in.IsDir()
	})
	s.loadSmall(ctx, files, b.Need)
}

// listDirs returns the entries of each directory. It stops early if they are larger than the walk has guessed.
func (s *siblings) listDirs(ctx context.Context, subdirs []locality.Subdir) (entries [][]DirEntry) {
	dirs := make([]*node, len(subdirs))
	for i, sub := range subdirs {
		dirs[i] = s.ss.node(sub.Ino)
	}
	defer s.ss.putAll(dirs)
	if s.loadFree(ctx, dirs, locality.Attrs) != nil { // usually the previous batch has brought them
		return nil
	}
	var buckets []blockRun
	for _, dir := range dirs {
		if in := dir.in.Load(); in != nil && in.Dir.Buckets <= walkBucketsMax {
			buckets = s.appendMissing(buckets, dir, 0, in.Dir.Buckets)
		}
	}
	buckets, _ = firstRuns(buckets, locality.GroupMax)
	s.loadRuns(ctx, buckets)
	for i, total := 0, 0; i < len(dirs) && total < locality.GroupMax; i++ {
		whole := locality.Group{Dir: dirs[i].ino, To: locality.CookieEnd}
		entries = append(entries, s.listCached(ctx, dirs[i], whole, max(subdirs[i].Entries, locality.GroupMax)))
		total += len(entries[i])
	}
	return entries
}
