package disk

import (
	"cmp"
	stderrors "errors"
	"os"

	"golang.org/x/sys/unix"

	"dfs/internal/base/pagemem"
)

// openDirect opens a copy a second time, for direct I/O. It returns nil where that is not known to be safe and cheaper.
// With larger pages, a run would share a page with its neighbour.
func (d *osDir) openDirect(name string) (_ *os.File, run int64) {
	part, _, isCopy := parseCopyName(name)
	suitable := d.kind == unix.EXT4_SUPER_MAGIC || d.kind == unix.XFS_SUPER_MAGIC
	if !isCopy || !suitable || os.Getpagesize() != pagemem.Page {
		return nil, 0
	}
	f, _ := d.OpenFile(name, os.O_RDWR|unix.O_DIRECT, 0) // the page cache works too
	return f, runBytes(part.Shard)
}

// transfer reads or writes. A whole run bypasses the page cache, which would cost three times the processor time. The
// kernel keeps the cache coherent with such a transfer, and fdatasync on either descriptor covers it.
func (f *osFile) transfer(call func(*os.File, []byte, int64) (int, error), p []byte, off int64) (int, error) {
	if f.direct != nil && int64(len(p)) == f.runBytes {
		if n, err := call(f.direct, p, off); !stderrors.Is(err, unix.EINVAL) { // EINVAL: not aligned for this device
			return n, err
		}
	}
	return call(f.File, p, off)
}

func (f *osFile) Close() error {
	if f.direct == nil {
		return f.File.Close()
	}
	return cmp.Or(f.File.Close(), f.direct.Close())
}
