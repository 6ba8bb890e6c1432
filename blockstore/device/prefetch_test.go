package device

import (
	"bytes"
	"os"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/pagemem"
	"dfs/tests/support/machine"
	"dfs/wal"
)

// coldChunk is a whole chunk on the host's disk, of which the host has cached nothing.
type coldChunk struct {
	*Device
	span wal.Span
	file *os.File
}

func newColdChunk(t *testing.T) coldChunk {
	d := mustOpen(t, t.TempDir(), nil)
	span := wal.Span{VDisk: 5, Block: geom.LargeBlocks, Count: geom.LargeBlocks}
	mustApply(t, d, whole(span.VDisk, span.Block, geom.LargeBlocks, 9))
	if err := d.windows.WriteAll(); err != nil {
		t.Fatal(err)
	}
	buffered, direct := descriptors(d.hostFiles(window.Large, "data")[0])
	c := coldChunk{d, span, buffered}
	if err := c.file.Sync(); err != nil {
		t.Fatal(err)
	}
	if err := unix.Fadvise(int(c.file.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
		t.Fatal(err)
	}
	if direct == nil || c.cachedPages(t) > 0 {
		machine.LeaveOut(t, "needs TMPDIR on a disk with direct I/O")
	}
	return c
}

func (c coldChunk) cachedPages(t *testing.T) (n int) {
	mapped, err := unix.Mmap(int(c.file.Fd()), 0, geom.LargeBlocks*blockSize, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer pagemem.Unmap(mapped)
	pages := make([]byte, len(mapped)/unix.Getpagesize())
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(len(mapped)),
		uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		t.Fatal(errno)
	}
	for _, p := range pages {
		n += int(p & 1)
	}
	return n
}

// eventually repeats try until it succeeds. The host reads in the background, and may evict a page at any time.
func eventually(t *testing.T, what string, try func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !try(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("never: %s", what)
		}
	}
}

func TestLongRunIsCachedOnlyWhenReadAgain(t *testing.T) {
	c := newColdChunk(t)
	read := func() int {
		data := pagemem.Make(geom.LargeBlocks * blockSize)
		bad, err := c.Read(c.span, data, make([]byte, geom.LargeBlocks/8))
		if err != nil || len(bad) > 0 || !bytes.Equal(data, bytes.Repeat([]byte{9}, len(data))) {
			t.Fatalf("%d bad blocks: %v", len(bad), err)
		}
		return c.cachedPages(t)
	}
	eventually(t, "a first read leaves the chunk uncached", func() bool {
		return unix.Fadvise(int(c.file.Fd()), 0, 0, unix.FADV_DONTNEED) == nil && read() <= 1
	})
	eventually(t, "a repeated read caches the chunk", func() bool { return read() > 1 })
}

func TestPrefetchFetchesItsSpan(t *testing.T) {
	c := newColdChunk(t)
	c.Prefetch(wal.Span{VDisk: 6, Count: 1}) // absent
	c.Prefetch(wal.Span{VDisk: 5, Block: 1<<64 - 1, Count: 2})
	eventually(t, "one page is cached", func() bool {
		c.Prefetch(wal.Span{VDisk: c.span.VDisk, Block: c.span.Block + 100, Count: 1})
		return c.cachedPages(t) == 1
	})
}
