package chain

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"dfs/backup/restore"
	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/lockserver"
	"dfs/node/maintenance"
	"dfs/wal"
)

// churn makes random changes to the files f0 to f9 and to a large directory.
func churn(m *mount, r *rand.Rand) {
	for range 40 {
		name, offset, length := fmt.Sprint("f", r.IntN(10)), r.Uint64N(3<<20), 1+r.Uint64N(1<<uint(8+r.IntN(13)))
		m.write(name, r.Uint64N(100), []byte{1})
		switch r.IntN(8) {
		case 0:
			m.unlink(name)
		case 1:
			m.set(name, fs.SetAttr{Size: &offset})
		case 2:
			m.allocate(name, offset, length, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE)
		case 3:
			m.allocate(name, offset, length, unix.FALLOC_FL_KEEP_SIZE*r.Uint32N(2))
		case 4:
			for range 40 {
				m.write(fmt.Sprint("many/", r.Uint64()), 0, random(byte(r.Uint32()), r.IntN(6000)+1))
			}
		default:
			m.write(name, offset, random(byte(r.Uint32()), int(length)))
		}
	}
}

func TestEveryPointOfAChainRestoresAndExtracts(t *testing.T) {
	const points = 4
	w, dir, r := newWorld(t, roomy), t.TempDir(), rand.New(rand.NewPCG(1, 2))
	m := w.mount()
	m.mkdir("many")
	for range points {
		churn(m, r)
		w.backup(dir, Options{})
	}
	for point := 1; point <= points; point++ {
		fresh, chain := newWorld(t, roomy), chainAt(t, dir, strconv.Itoa(point))
		must(t, fresh.restore(FromEntries(chain)))
		fresh.wantBlocks(w.copies[blockstore.View(point)])
		if len(chain) != point || len(fresh.notices) > 0 {
			t.Errorf("point %d: a chain of %d, notices %q", point, len(chain), fresh.notices)
		}
		out, restored := filepath.Join(t.TempDir(), "out"), fresh.mount()
		result, err := Extract(ctx, chain, newDecoder(t), "/", out, flow.Reporter{})
		must(t, err)
		if report := fresh.check(); result.Files != report.Files+report.Dirs {
			t.Errorf("point %d: %d files extracted, the file system has %+v", point, result.Files, report)
		}
		must(t, filepath.WalkDir(out, func(path string, d os.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			data, err := os.ReadFile(path)
			if !bytes.Equal(data, restored.read(path[len(out):])) {
				t.Errorf("point %d: %s differs", point, path)
			}
			return err
		}))
	}
}

func TestRestoredClusterGivesOutNewInodesAndFreesOrphans(t *testing.T) {
	w, m, dir := filledWorld(t)
	_, err := m.store.TakeInodes(ctx, 3<<20)
	must(t, err)
	second := w.mount()
	for i, m := range []*mount{m, second} { // two orphan lists, and more orphans than a page holds
		for k := range layout.OrphanSlots/2 + 9 {
			name := fmt.Sprint("open", i, k)
			m.openFile(name)
			m.unlink(name)
		}
	}
	second.write("last", 0, []byte("x"))
	w.backup(dir, Options{})

	// The new cluster's own file server has made a file system, and holds inode numbers and an orphan.
	fresh := newWorld(t, roomy)
	early := fresh.mount()
	early.openFile("session")
	early.unlink("session")
	must(t, fresh.create(ctx, "temporary-fsck-w7"))
	must(t, fresh.restore(FromEntries(chainAt(t, dir, ""))))
	fresh.wantBlocks(w.copies[1])
	if early.Live() {
		t.Error("the file server that cached the empty file system still has its session")
	}

	restored := fresh.mount()
	restored.write("new", 0, []byte("y"))
	if restored.ino("new") <= restored.ino("last") {
		t.Errorf("inode %d was given out after %d", restored.ino("new"), restored.ino("last"))
	}
	must(t, restored.SyncAll(ctx))
	before := fresh.check().Orphans
	var collector fs.Collector
	for range 3 {
		server, err := fs.New(fs.Options{OrphanInterval: 1})
		must(t, err)
		s := fresh.open(server)
		must(t, collector.Round(ctx, server, fs.Backend{Store: s.store, Clerk: s.clerk, Log: s.log}))
		must(t, server.Close(ctx))
		s.clerk.End(nil)
	}
	if after := fresh.check().Orphans; before <= layout.OrphanSlots || after != 0 {
		t.Errorf("%d orphans were restored, and %d are left", before, after)
	}
}

func TestMountReadsNoReplicaThatLacksTheRestore(t *testing.T) {
	w, m, dir := filledWorld(t)
	w.backup(dir, Options{})
	fresh := newWorld(t, roomy)
	fresh.disk.Lag()
	target, end := fresh.target()
	defer end()
	target.Clerk = ownsNothing{target.Clerk}
	_, err := restore.Run(ctx, target, Decoded(FromEntries(chainAt(t, dir, "")), newDecoder(t)), flow.Reporter{})
	must(t, err)
	if !bytes.Equal(fresh.mount().read("big"), m.read("big")) {
		t.Error("the file differs")
	}
}

// ownsNothing owns none of the restored inodes, as in a cluster that had given their numbers out before.
type ownsNothing struct{ lockserver.Clerk }

func (ownsNothing) OwnInodes(blockstore.InodeRange) {}

func streamOf(t *testing.T, w *world, since, name string) []byte {
	var out bytes.Buffer
	must(t, w.create(ctx, name))
	result, err := ToStream(ctx, w.cluster(), &out, since, Options{Snapshot: name})
	if err != nil || result.Written != uint64(out.Len()) {
		t.Fatalf("%+v for %d bytes: %v", result, out.Len(), err)
	}
	return out.Bytes()
}

func fromBytes(parts ...[]byte) Source {
	return FromStream(struct{ io.Reader }{bytes.NewReader(slices.Concat(parts...))}, "pipe")
}

func TestInterruptedRestoreNeverMountsAndCanBeRepeated(t *testing.T) {
	w, m, _ := filledWorld(t)
	full := streamOf(t, w, "", "a")
	m.write("more", 0, random(2, 3<<20))
	second := streamOf(t, w, "a", "b")
	m.unlink("big")
	third := streamOf(t, w, "b", "c")

	fresh := newWorld(t, roomy)
	for text, source := range map[string]Source{
		"truncated":          fromBytes(full, second[:len(second)-1]),
		"damaged at byte":    fromBytes(full, flipMiddle(bytes.Clone(second))),
		"link of the chain":  fromBytes(full, third),
		"second full backup": fromBytes(full, full),
		"other data follows": fromBytes(full, []byte("junk")),
	} {
		err := fresh.restore(source)
		wantError(t, err, errors.KindOf(err), text)
		wantError(t, err, errors.KindOf(err), "the restore is unfinished")
		_, err = fresh.tryMount()
		wantError(t, err, errors.KindBusy, "unfinished restore")
	}
	// The repetition restores less than the failed runs wrote.
	must(t, fresh.restore(fromBytes(full)))
	fresh.wantBlocks(w.copies[1])

	// No prefix of a restore's records looks like a file system.
	crashing := newWorld(t, roomy)
	crashing.disk.Keep()
	must(t, crashing.restore(fromBytes(full, second, third)))
	crashing.wantBlocks(w.copies[3])
	states := crashing.disk.Kept()
	for i, disk := range states[1 : len(states)-1] {
		if _, err := layout.DecodeSuper(disk.Block(layout.SuperAddr())); !errors.Is(err, errors.KindBusy) {
			t.Fatalf("after record %d of %d: %v", i+1, len(states)-1, err)
		}
	}
}

func TestRefusedRestoreChangesNothing(t *testing.T) {
	w, m, dir := filledWorld(t)
	full := streamOf(t, w, "", "a")
	m.write("more", 0, []byte("x"))
	incremental := streamOf(t, w, "a", "b")
	_, recipients := newKey(t)
	wrongKey, _ := newKey(t)
	w.backup(dir, Options{Recipients: recipients})
	newer := bytes.Clone(full)
	newer[8]++
	for text, c := range map[string]struct {
		kind    errors.Kind
		source  Source
		keys    []string
		prepare func(*world, *mount)
	}{
		"it has files":      {errors.KindNotEmpty, fromBytes(full), nil, func(_ *world, m *mount) { m.mkdir("unsynced") }},
		"it has snapshots":  {errors.KindNotEmpty, fromBytes(full), nil, func(w *world, _ *mount) { must(t, w.create(ctx, "s")) }},
		"too small":         {kind: errors.KindNoSpace, source: fromBytes(full)},
		"not a dfs backup":  {kind: errors.KindForeign, source: fromBytes(random(5, 999))},
		"is empty":          {kind: errors.KindCorrupt, source: fromBytes()},
		"use a newer dfs":   {kind: errors.KindTooNew, source: fromBytes(newer)},
		"link of the chain": {kind: errors.KindNotExist, source: fromBytes(incremental)},
		"--identity":        {kind: errors.KindAccess, source: FromEntries(chainAt(t, dir, ""))},
		"wrong key":         {kind: errors.KindAccess, source: FromEntries(chainAt(t, dir, "")), keys: []string{wrongKey}},
	} {
		t.Run(text, func(t *testing.T) {
			small := newWorld(t, 1000)
			m := small.mount()
			if c.prepare != nil {
				c.prepare(small, m)
			}
			wantError(t, small.restore(c.source, c.keys...), c.kind, text)
			m.write("still-usable", 0, []byte("x"))
			must(t, m.SyncAll(ctx))
			small.check()
		})
	}
}

func TestRestoreFillsAClusterOfJustItsSize(t *testing.T) {
	w, m, dir := filledWorld(t)
	w.backup(dir, Options{})
	m.unlink("big")
	m.write("other", 0, random(2, 5<<20))
	w.backup(dir, Options{})
	_, _, used := w.copies[1].Counts()
	tight := newWorld(t, uint64(used))
	must(t, tight.restore(FromEntries(chainAt(t, dir, ""))))
	tight.wantBlocks(w.copies[2])
}

func TestSecondRestoreIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, roomy)
		first, end := w.target()
		defer end()
		must(t, maintenance.Lock(ctx, first.Clerk, nil))
		wantError(t, w.restore(fromBytes()), errors.KindBusy, "another restore or repair is running")
		if w.disk.Block(wal.Addr{VDisk: layout.SuperVDisk}) != nil {
			t.Error("the second restore wrote")
		}
	})
}
