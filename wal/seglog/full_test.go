package seglog

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/base/errors"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

// A log on a disk on which nothing is free any more is opened again, and gives space back when it is cut.
func TestOpenOnFullDisk(t *testing.T) {
	dir := smalldisk.New(t, "2m")
	o := still()
	l, err := Open(filepath.Join(dir, "log"), o)
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 60; i++ {
		l.fillSpare() // what is written next needs no space
		appendN(t, l, i, i, 0, 9000)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	smalldisk.Fill(t, dir)
	if l, err = Open(filepath.Join(dir, "log"), o); err != nil {
		t.Fatal("on a full disk:", err)
	}
	defer l.Close()
	check(t, l, 1, 60, 0, 9000)
	if err := l.TruncateFront(50); err != nil {
		t.Fatal("a cut on a full disk:", err)
	}
	if free, err := l.fs.FreeBytes(); err != nil || free < testSegment {
		t.Errorf("after the cut %d bytes are free (%v)", free, err)
	}
	appendN(t, l, 61, 70, 0, 9000)
	check(t, l, 50, 70, 0, 9000)
}

// A log whose newest segment is a sparse file can be cut on a full disk, too, wherever the last append has ended.
func TestCutSparseOnFullDisk(t *testing.T) {
	o := still()
	o.SegmentBytes = 2 * aheadBytes
	blocks := uint64(o.SegmentBytes / Block) // an entry takes one
	for last := 2 * blocks; last < 3*blocks; last++ {
		dir := smalldisk.New(t, "1m")
		l := mustOpen(t, filepath.Join(dir, "log"), o)
		for i := uint64(1); i <= last; i++ {
			appendN(t, l, i, i, 0, 100)
		}
		smalldisk.Fill(t, dir)
		if err := l.Append([]Entry{{Index: last + 1, Data: make([]byte, o.SegmentBytes/2)}}); !errors.Is(err, errors.KindNoSpace) {
			t.Fatal("an append on a full disk:", err)
		}
		l.Close()
		l = mustOpen(t, filepath.Join(dir, "log"), o)
		if err := l.TruncateFront(last); err != nil {
			t.Fatalf("a cut at %d on a full disk: %v", last, err)
		}
		appendN(t, l, last+1, last+3, 0, 100)
		check(t, l, last, last+3, 0, 100)
	}
}

// On a disk that takes no new file, the files that are there tell that its file system has no direct I/O: they could not be opened otherwise.
func TestNoDirectIOOnFullDisk(t *testing.T) {
	machine.Need(t, machine.Mounts)
	disk := t.TempDir()
	if err := unix.Mount("none", disk, "hugetlbfs", 0, "nr_inodes=3"); err != nil { // it has none, and room for a directory and a file
		machine.LeaveOut(t, "needs a kernel with hugetlbfs: "+err.Error())
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	dir := filepath.Join(disk, "log")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(dir, newestName(0)))
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	fs, err := OpenDir(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	defer fs.Close()
	there, err := fs.Open(newestName(0), false)
	if err != nil {
		t.Fatal(err)
	}
	there.Close()
}
