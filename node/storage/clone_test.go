package storage_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/tests/support/pooltest"
	"dfs/tests/support/simdisk"
)

func TestACloneAtAnotherPathNeedsTheOperatorAndAScrub(t *testing.T) {
	run(t, func(r rig) {
		original := newDisk()
		original.SetBirth("original")
		mounts := simdisk.Mounts{"/1": original, "/2": newDisk()}
		a, b := r.nodeOn("a", mounts, "/1", "/2"), r.node("b")
		last := ref(0, 2)
		for range 4 {
			last.Segment = r.fill(a, b)
		}
		a.Close()
		clone := r.clone(original)
		clone.SetBirth("clone")
		clone.RotBlock(block(last)) // its summary still lists the slot
		mounts["/1"], mounts["/2"] = nil, clone
		a.options.Machine = &pooltest.Wrapped{Machine: mounts, Wrap: func(_ string, f disk.File) disk.File {
			return slowFile{f, func() {}}
		}}
		r.start(a)
		if working := a.working(); len(working) > 0 {
			r.Fatalf("the clone has taken an identity: %v", working)
		}
		if got := a.Reports()[1].Problem; !strings.HasSuffix(got, "run: dfs disk add /2") {
			r.Error(got)
		}

		r.ok(r.add(a, "/2"))
		time.Sleep(3 * time.Second)
		a.Close() // in the middle of the scrub
		r.start(a)
		hasBacklog := func(d *poolpb.DiskReport) bool { return d.Id == uint64(a.id) && d.Backlog > 0 }
		for end := time.Now().Add(2 * time.Minute); slices.ContainsFunc(a.Reports(), hasBacklog); time.Sleep(time.Second) {
			if time.Now().After(end) {
				r.Fatal("the backlog stays")
			}
		}
		if clone.CountBlock(block(last)) != 1 {
			r.Error("the clone has no backlog, but a damaged slot")
		}
	})
}

func TestACopyOfADisksFilesIsScrubbed(t *testing.T) {
	dir := t.TempDir() + "/pool"
	run(t, func(r rig) {
		r.ok(os.Mkdir(dir, 0o700))
		a := r.nodeOn("a", nil, dir)
		r.fill(a, r.node("b"))
		wasScrubbed := func() bool { return r.reports(a, poolpb.Health_HEALTH_OK, "").ScrubbedUnix > 0 }
		a.Close()
		r.start(a)
		if wasScrubbed() {
			r.Error("the original passes for a clone")
		}
		a.Close()
		r.ok(os.Rename(dir, dir+".old"))
		r.ok(os.CopyFS(dir, os.DirFS(dir+".old")))
		r.start(a)
		if !wasScrubbed() {
			r.Error("the clone passes for the original")
		}
	})
}
