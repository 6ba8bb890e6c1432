package sessions

import (
	"cmp"
	"context"
	"path"
	"time"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/lockstate"
	"dfs/lockserver"
	"dfs/wal"
)

// Limits of one call of findPaths.
const (
	pathReadsMax = 4096 // blocks
	pathTimeout  = time.Second
	pathBytesMax = 4096 // of one path
	pathDepthMax = 256  // also ends a loop of parents, which reads without locks may see
)

// pathFinder reads the local replica without locks, because the locks in question may be stuck. It sees only what the
// sessions have flushed, and may see a directory in mid-change. A path is then unknown, or was true a moment ago.
type pathFinder struct {
	ctx   context.Context
	read  lockserver.BlockReader
	reads int
	dirs  map[uint64]string // paths found so far; "" if the search has failed

	readErr error // of the last read that has failed
}

// findPaths returns the paths that it can find. A directory records its parent, but a file does not. So a file has a
// path only if entries names a directory entry that still leads to the file.
func findPaths(ctx context.Context, read lockserver.BlockReader, inodes []uint64, entries map[uint64]lockstate.Entry,
) map[uint64][]byte {
	ctx, cancel := context.WithTimeout(ctx, pathTimeout)
	defer cancel()
	f := &pathFinder{ctx: ctx, read: read, dirs: map[uint64]string{layout.RootIno: "/"}}
	paths := map[uint64][]byte{}
	for _, ino := range inodes {
		found := f.viaEntry(ino, entries[ino])
		if found == "" {
			found = f.ofDir(ino, 0)
		}
		if found != "" {
			paths[ino] = []byte(found)
		}
	}
	return paths
}

// DirectoryPath returns the path of a directory, or nil if the search fails or reaches its limits.
func DirectoryPath(ctx context.Context, read lockserver.BlockReader, dir uint64) []byte {
	return findPaths(ctx, read, []uint64{dir}, nil)[dir]
}

func (f *pathFinder) viaEntry(ino uint64, e lockstate.Entry) string {
	if found, ok := f.lookup(e.Dir, e.Name); !ok || found.Ino != ino {
		return ""
	}
	return join(f.ofDir(e.Dir, 0), e.Name)
}

func (f *pathFinder) lookup(ino uint64, name string) (layout.Entry, bool) {
	dir := f.openDir(ino)
	if dir == nil {
		return layout.Entry{}, false
	}
	found, err := dir.Lookup(name)
	return found, err == nil
}

// ofDir returns the path of a directory, for which it scans each ancestor.
func (f *pathFinder) ofDir(ino uint64, depth int) string {
	if found, ok := f.dirs[ino]; ok || depth > pathDepthMax {
		return found
	}
	f.dirs[ino] = ""
	if parent, name := f.nameOf(ino); name != "" {
		f.dirs[ino] = join(f.ofDir(parent, depth+1), name)
	}
	return f.dirs[ino]
}

// nameOf scans the parent of a directory. The name is "" if the search fails.
func (f *pathFinder) nameOf(ino uint64) (parentIno uint64, name string) {
	dir := f.openDir(ino)
	if dir == nil {
		return 0, ""
	}
	parent := f.openDir(dir.In.Parent)
	if parent == nil {
		return 0, ""
	}
	_ = parent.Iterate(0, func(e layout.Entry) bool { // after an error, name is still empty
		if e.Ino == ino && e.Name != "." && e.Name != ".." {
			name = e.Name
		}
		return name == ""
	})
	return dir.In.Parent, name
}

func join(dir, name string) string {
	if dir == "" || len(dir)+len(name) >= pathBytesMax {
		return ""
	}
	return path.Join(dir, name)
}

// openDir returns nil unless ino is a readable directory.
func (f *pathFinder) openDir(ino uint64) *layout.Dir {
	if ino == 0 || ino > layout.MaxIno {
		return nil
	}
	image := fsimage.OfStore(f.readWithinLimit, nil, 0)
	in, _ := image.Inode(f.ctx, ino) // nil after an error
	if in == nil || !in.IsDir() {
		return nil
	}
	return image.Dir(f.ctx, in)
}

func (f *pathFinder) readWithinLimit(ctx context.Context, spans []wal.Span, minIndex uint64,
) ([]blockstore.ReadResult, uint64, error) {
	f.reads++
	if f.reads > pathReadsMax || ctx.Err() != nil {
		return nil, 0, errors.New(errors.KindTimeout, "the search for paths has reached its limit")
	}
	results, index, err := f.read(ctx, spans, minIndex)
	f.readErr = cmp.Or(err, f.readErr)
	return results, index, err
}
