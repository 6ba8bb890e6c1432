package p9d

import (
	"sync"

	"dfs/fileserver/router"
	"dfs/fs"
	"dfs/internal/base/errors"
)

// checkInside refuses a fid whose file somebody has moved out of the share. The rules are those that the nodes have
// for a certificate's subtree: a directory's parents must lead to the root, and any other file must still have its name
// in such a directory. After ESTALE, the kernel's client looks the path up again.
func (f *file) checkInside() error {
	if !f.Files.CanLeave(f.ino) {
		return nil
	}
	if f.isDir {
		// A directory that may not be searched hides its parent.
		if err := f.Files.CheckInside(f.ctx, f.Caller, f.ino); !errors.Is(err, errors.KindAccess) {
			return err
		}
	}
	if err := f.Files.CheckInside(f.ctx, f.Caller, f.parent); err != nil {
		return err
	}
	switch e, err := f.Files.Lookup(f.ctx, f.Caller, f.parent, f.name); {
	case errors.Is(err, errors.KindNotExist), err == nil && e.Attr.Ino != f.ino:
		return router.ErrOutside
	default:
		return err
	}
}

// openFiles counts the open fids of a connection, except those of directories. An open file keeps its attributes
// wherever it is moved, and the kernel's client asks for them through another fid.
type openFiles struct {
	mu     sync.Mutex
	counts map[openFile]int
}

type openFile struct {
	ino    fs.Ino
	writes bool
}

func (o *openFiles) add(f *file, n int) {
	if f.isDir {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.counts == nil {
		o.counts = map[openFile]int{}
	}
	key := openFile{ino: f.ino, writes: f.writes}
	o.counts[key] += n
	if o.counts[key] == 0 {
		delete(o.counts, key)
	}
}

// state reports whether a file is open at all, and whether for writing.
func (o *openFiles) state(ino fs.Ino) (isOpen, writes bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	writes = o.counts[openFile{ino: ino, writes: true}] > 0
	return writes || o.counts[openFile{ino: ino}] > 0, writes
}
