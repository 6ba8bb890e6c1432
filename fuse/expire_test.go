package fuse

import (
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/internal/boottime"
)

// TestExpireOnlyWhenIdle: no notification of a name is begun while a request is under way in its directory: a process killed while the kernel
// makes the notification wait could not end, nor could the task that it waits for.
func TestExpireOnlyWhenIdle(t *testing.T) {
	in, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	defer out.Close()
	c := newConn(&fakeFS{}, newNotifier(int(out.Fd()), slog.Default()), Options{Logger: slog.Default(), clock: boottime.Now})
	c.names.sharedQuiet = 0
	written := func() bool {
		if _, err := out.WriteString("."); err != nil { // behind what is there
			t.Fatal(err)
		}
		n, err := in.Read(make([]byte, 4096))
		if err != nil {
			t.Fatal(err)
		}
		return n > 1
	}
	offer := func() {
		t.Helper()
		r := c.begin(nil, &gofuse.InHeader{NodeId: 1}, "create")
		defer c.end(r)
		if c.names.offer(r.mark, 1, "x", time.Second, false) == 0 {
			t.Fatal("the name was not handed out")
		}
	}
	for tries := 0; ; tries++ { // on a busy machine the name's timeout may be over first
		offer()
		c.DropNames(1)
		if written() {
			break
		}
		if tries == 20 {
			t.Fatal("nothing expired the name")
		}
		c.names.dirs[1].quiet = time.Time{}
	}
	for _, under := range []func(r *inflight){func(*inflight) {}, func(r *inflight) { r.ino = 2; c.concerns(r, 1) }} {
		c.names.dirs[1].quiet = time.Time{}
		began := time.Now()
		offer()
		r := c.begin(nil, &gofuse.InHeader{NodeId: 1}, "rename")
		under(r)
		c.DropNames(1)
		if written() {
			t.Error("a name was expired while a request was under way in its directory")
		}
		if time.Since(began) < nameTimeoutMin {
			t.Error("neither was the name expired, nor was its timeout waited out")
		}
		c.end(r)
		if written() {
			t.Error("a name was expired though its timeout had been waited out")
		}
	}
}

// TestMovedWhileDropped: a name that is renamed before it could be expired is valid under its new name, in whichever directory.
func TestMovedWhileDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, to := range []entryName{{1, "new"}, {2, "new"}} {
			l := newLedger()
			l.offer(l.begin(), 1, "old", time.Second, true)
			l.take(1)
			l.move(entryName{1, "old"}, to, false)
			if left := l.take(to.dir).names; len(left) != 1 || left[0] != to.name {
				t.Errorf("of directory %d these are left to expire: %q", to.dir, left)
			}
		}
	})
}
