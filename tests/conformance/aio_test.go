package conformance

import (
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
)

// TestAsyncDirectWrites writes a file anew with asynchronous direct writes while others read it through the page cache. What is read after such
// a write was done is what it has written: the kernel drops pages before it, and none behind it.
func TestAsyncDirectWrites(t *testing.T) {
	m := startMount(t)
	for _, c := range []struct {
		name  string
		flags int
		later int // set by fcntl
	}{{"opened", unix.O_DIRECT, 0}, {"set", 0, unix.O_DIRECT}} {
		t.Run(c.name, func(t *testing.T) { asyncDirectWrites(t, m.Path(c.name), c.flags, c.later) })
	}
}

func asyncDirectWrites(t *testing.T, path string, flags, later int) {
	const size = 640 << 10
	open := func(flags int) int {
		fd, err := unix.Open(path, flags|unix.O_CLOEXEC, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(fd) })
		return fd
	}
	buf, ctx := harness.Aligned(size), harness.NewAIO(t)
	d := open(unix.O_RDWR | unix.O_CREAT | flags)
	if n, err := unix.Pwrite(d, buf, 0); n != size {
		t.Fatal(n, err)
	}
	if _, err := unix.FcntlInt(uintptr(d), unix.F_SETFL, flags|later); err != nil {
		t.Fatal(err)
	}
	var stop atomic.Bool
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop.Store(true)
	for range 2 {
		r := open(unix.O_RDONLY)
		wg.Go(func() {
			for got := make([]byte, 32<<10); !stop.Load(); {
				for off := int64(0); off < size; off += int64(len(got)) {
					_, _ = unix.Pread(r, got, off)
				}
			}
		})
	}
	r, got := open(unix.O_RDONLY), make([]byte, size)
	for round := range 30 {
		want := byte(1 + round)
		for i := range buf {
			buf[i] = want
		}
		if n, err := ctx.Write(d, buf, 0); n != size {
			t.Fatal(n, err)
		}
		if n, err := unix.Pread(r, got, 0); n != size {
			t.Fatal(n, err)
		}
		for i, b := range got {
			if b != want {
				t.Fatalf("round %d: byte %d is %d after a direct write of %d", round, i, b, want)
			}
		}
	}
}
