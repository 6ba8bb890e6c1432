package router

import (
	"context"
	"sync"
	"syscall"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/fuse/activity"
	"dfs/internal/base/errors"
)

// maxOpenFiles bounds the memory that the open handles of the stats file hold.
const maxOpenFiles = 1024

// virtualFiles serves the regular files of the virtual tree. They have no size, so they are read past the page cache.
type virtualFiles struct {
	monitor *activity.Monitor

	mu   sync.Mutex
	open map[fs.Handle]openFile
	last fs.Handle
}

// openFile is the stats as of the open, or a reader of the access log.
type openFile struct {
	text []byte
	log  *activity.Reader
}

// mayUse checks an access to a node of the tree. The kernel checks nothing on a thin mount.
func mayUse(c *fs.Caller, node fs.Ino, mask uint32) error {
	switch {
	case mask&layout.MayWrite != 0:
		return errors.Of(errors.KindReadOnly)
	case mask&layout.MayExec != 0 && isFile(node), mask != 0 && node == AccessLogNode && (c == nil || c.UID != 0):
		return errors.Of(errors.KindAccess)
	}
	return nil
}

func isFile(node fs.Ino) bool { return node == statsNode || node == AccessLogNode }

func (v *virtualFiles) Open(_ context.Context, c *fs.Caller, node fs.Ino, flags uint32) (fs.Handle, fs.OpenInfo, error) {
	if !isFile(node) {
		return 0, fs.OpenInfo{}, errors.Of(errors.KindIsDir)
	}
	mask := layout.MayRead
	if flags&(syscall.O_ACCMODE|syscall.O_TRUNC) != syscall.O_RDONLY {
		mask |= layout.MayWrite
	}
	if err := mayUse(c, node, mask); err != nil {
		return 0, fs.OpenInfo{}, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	var f openFile
	var err error
	switch {
	case node == AccessLogNode:
		f.log, err = v.monitor.Log.Open()
	case len(v.open) >= maxOpenFiles:
		err = errors.Of(errors.KindTooManyFiles)
	default:
		f.text = v.monitor.Stats().Text()
	}
	if err != nil {
		return 0, fs.OpenInfo{}, err
	}
	v.last++
	v.open[v.last] = f
	return v.last, fs.OpenInfo{DirectIO: true}, nil
}

func (v *virtualFiles) Read(ctx context.Context, h fs.Handle, dst []byte, off uint64, _ fs.ReadOptions) (int, error) {
	v.mu.Lock()
	f := v.open[h]
	v.mu.Unlock()
	if f.log != nil {
		return f.log.Read(ctx, dst)
	}
	return copy(dst, f.text[min(off, uint64(len(f.text))):]), nil
}

// Seek is asked only for data and holes, and an empty file has neither.
func (*virtualFiles) Seek(context.Context, fs.Handle, uint64, int) (uint64, error) {
	return 0, errors.Of(errors.KindInvalid)
}

func (v *virtualFiles) Release(_ context.Context, h fs.Handle) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if log := v.open[h].log; log != nil {
		log.Close()
	}
	delete(v.open, h)
	return nil
}
