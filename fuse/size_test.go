package fuse

import (
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestRaiseSize checks what dfs assumes of fuse_notify_store: a store that faults extends the file, never shortens it, and
// changes no cached byte.
func TestRaiseSize(t *testing.T) {
	f := &shrinkingFS{reading: make(chan struct{}), free: make(chan struct{})}
	f.version = 10
	close(f.free)
	m := mountFakeWith(t, f, Options{})
	fd, err := unix.Open(filepath.Join(m.Dir(), "7"), unix.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if _, err := readFirst(fd); err != nil {
		t.Fatal(err)
	}
	m.conn.RaiseSize(1007, 5)
	if got, err := readFirst(fd); got != "xxxxxxxxxx" || err != nil || f.reads.Load() != 1 {
		t.Errorf("the cached page has %q (%v) after %d READs", got, err, f.reads.Load())
	}
	m.conn.RaiseSize(1007, 20_000)
	var st unix.Statx_t
	if err := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_SIZE, &st); err != nil || st.Size != 20_000 {
		t.Errorf("the kernel's size is %d (%v), want 20000", st.Size, err)
	}
}

// TestRaiseSizeDuringARead: the size is raised on return, although a READ has the last page locked.
func TestRaiseSizeDuringARead(t *testing.T) {
	f := &shrinkingFS{reading: make(chan struct{}), free: make(chan struct{})}
	f.version = 10
	m := mountFakeWith(t, f, Options{})
	fd, err := unix.Open(filepath.Join(m.Dir(), "7"), unix.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	read := make(chan string)
	go func() {
		got, _ := readFirst(fd)
		read <- got
	}()
	<-f.reading
	f.mu.Lock()
	f.version = 15
	f.mu.Unlock()
	m.conn.RaiseSize(1007, 15)
	var st unix.Statx_t
	if err := unix.Statx(fd, "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_SIZE, &st); err != nil || st.Size != 15 {
		t.Errorf("the kernel's size is %d (%v), want 15", st.Size, err)
	}
	close(f.free)
	// Some kernels stop a read at the size that the file had when the read began.
	before, after := strings.Repeat("x", 10), strings.Repeat("x", 15)
	if got := <-read; got != before && got != after {
		t.Errorf("the read has returned %q", got)
	}
	if got, err := readFirst(fd); got != after || err != nil {
		t.Errorf("the next read has returned %q (%v)", got, err)
	}
}
