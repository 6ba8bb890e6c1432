package fuse

import (
	"context"
	"log/slog"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"dfs/fs"
	"dfs/internal/base/boottime"
)

// leasedFS is a fakeFS with a given rest of its lease.
type leasedFS struct {
	*fakeFS
	left time.Duration
}

func (f leasedFS) LeaseLeft() time.Duration { return f.left }

// A paused mount cannot invalidate anything. So the kernel must forget its replies before others can get the locks.
func TestKernelTimeoutsEndWithTheLease(t *testing.T) {
	for _, left := range []time.Duration{0, 200 * time.Millisecond, 3 * time.Second} {
		for reply, timeout := range replyTimeouts(t, leasedFS{&fakeFS{}, left}) {
			if timeout > left || timeout == 0 && left > 0 {
				t.Errorf("with %v of the lease left, the timeout of %s is %v", left, reply, timeout)
			}
		}
	}
}

// snapshotFS is a fakeFS whose files have the inode numbers of a snapshot.
type snapshotFS struct{ *fakeFS }

func (f snapshotFS) Lookup(ctx context.Context, c *fs.Caller, dir fs.Ino, name string) (fs.Entry, error) {
	e, err := f.fakeFS.Lookup(ctx, c, dir, name)
	e.Attr.Ino |= 1 << 48
	return e, err
}

// Nobody tells the kernel that a snapshot is removed.
func TestAttributesInASnapshotExpireSoon(t *testing.T) {
	timeouts := replyTimeouts(t, snapshotFS{&fakeFS{}})
	for _, reply := range []string{"a lookup's attributes", "a getattr's attributes"} {
		if timeouts[reply] != snapshotAttrTTL {
			t.Errorf("the timeout of %s is %v", reply, timeouts[reply])
		}
	}
}

// replyTimeouts returns the timeout of each kind of reply that the kernel caches.
func replyTimeouts(t *testing.T, f fs.KernelFS) map[string]time.Duration {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	c := newConn(f, newNotifier(-1, log), Options{Logger: log, clock: boottime.Now})
	var found, missing gofuse.EntryOut
	var attr gofuse.AttrOut
	root := gofuse.InHeader{NodeId: uint64(fs.RootIno)}
	if status := c.Lookup(nil, &root, "1", &found); !status.Ok() {
		t.Fatalf("a lookup: %v", status)
	}
	if status := c.Lookup(nil, &root, "missing", &missing); !status.Ok() {
		t.Fatalf("a lookup of a missing name: %v", status)
	}
	if status := c.GetAttr(nil, &gofuse.GetAttrIn{NodeId: found.NodeId}, &attr); !status.Ok() {
		t.Fatalf("a getattr: %v", status)
	}
	return map[string]time.Duration{
		"a name":                 found.EntryTimeout(),
		"a missing name":         missing.EntryTimeout(),
		"a lookup's attributes":  found.AttrTimeout(),
		"a getattr's attributes": attr.Timeout(),
	}
}
