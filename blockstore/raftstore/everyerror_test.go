package raftstore

import (
	"bytes"
	"context"
	stderrors "errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/wal"
)

var errOdd = stderrors.New("test: an odd failure")

// oddDevice fails every read once it is told to, or calls a block damaged whatever is done about it.
type oddDevice struct {
	blockstore.Device
	odd, damaged atomic.Bool
}

func (d *oddDevice) fails() error {
	if d.odd.Load() {
		return errOdd
	}
	return nil
}

func (d *oddDevice) bad(a wal.Addr) []blockstore.BadBlock {
	if d.damaged.Load() {
		return []blockstore.BadBlock{{Addr: a}}
	}
	return nil
}

func (d *oddDevice) Read(s wal.Span, dst, present []byte) ([]blockstore.BadBlock, error) {
	if err := d.fails(); err != nil {
		return nil, err
	}
	bad, err := d.Device.Read(s, dst, present)
	return append(bad, d.bad(wal.Addr{VDisk: s.VDisk, Block: s.Block})...), err
}

func (d *oddDevice) Presence(s wal.Span, present []byte) error {
	return stderrors.Join(d.fails(), d.Device.Presence(s, present))
}

func (d *oddDevice) SkipAbsent(vdisk, block uint64) (uint64, error) {
	n, err := d.Device.SkipAbsent(vdisk, block)
	return n, stderrors.Join(d.fails(), err)
}

func (d *oddDevice) ReadChunk(id blockstore.ChunkID) (blockstore.ChunkData, []blockstore.BadBlock, error) {
	c, bad, err := d.Device.ReadChunk(id)
	return c, append(bad, d.bad(wal.Addr{VDisk: id.VDisk})...), stderrors.Join(d.fails(), err)
}

// At returns the live view, because these tests create no snapshots.
func (d *oddDevice) At(blockstore.View) blockstore.ViewReader { return d }

func (d *oddDevice) Stacks(after *blockstore.ChunkID, n int) ([]blockstore.ChunkInfo, error) {
	list, err := d.Device.Stacks(after, n)
	return list, stderrors.Join(d.fails(), err)
}

func (d *oddDevice) ReadLayer(id blockstore.ChunkID, v blockstore.View) (blockstore.Layer, []blockstore.BadBlock, error) {
	l, bad, err := d.Device.ReadLayer(id, v)
	return l, append(bad, d.bad(wal.Addr{VDisk: id.VDisk})...), stderrors.Join(d.fails(), err)
}

func (d *oddDevice) ScrubNext(after *blockstore.ChunkID, n int) ([]blockstore.BadBlock, *blockstore.ChunkID, error) {
	bad, next, err := d.Device.ScrubNext(after, n)
	return bad, next, stderrors.Join(d.fails(), err)
}

func (d *oddDevice) Repair(b blockstore.BadBlock, data []byte, present bool) (bool, error) {
	if d.damaged.Load() {
		return true, nil
	}
	return d.Device.Repair(b, data, present)
}

func (d *oddDevice) Usage() (blockstore.DeviceUsage, error) {
	u, err := d.Device.Usage()
	return u, stderrors.Join(d.fails(), err)
}

// TestDeviceThatCannotBeRead: what the device says of a failed read goes to who asked, and no content does; what stays damaged
// after its repair is not served.
func TestDeviceThatCannotBeRead(t *testing.T) { synctest.Test(t, testDeviceThatCannotBeRead) }

func testDeviceThatCannotBeRead(t *testing.T) {
	odd := map[string]*oddDevice{}
	c := newCluster(t, "a", "b", "c")
	c.wrap = func(id string, d blockstore.Device) blockstore.Device {
		odd[id] = &oddDevice{Device: d}
		return odd[id]
	}
	c.startAll()
	w := c.writer('x')
	w.write(1, 0, 4, 'a', 4)
	c.caughtUp(w.last)
	n, ctx := c.follower(), c.ctx(time.Minute)
	span := wal.Span{VDisk: 1, Block: 0, Count: 1}
	calls := map[string]func() error{
		"a read":         func() error { return third(n.ReadLocal(ctx, []wal.Span{span}, 0)) },
		"presence":       func() error { return third(n.PresenceLocal(ctx, span, 0)) },
		"skipping":       func() error { return third(n.SkipAbsentLocal(ctx, 1, 0, 0)) },
		"a chunk":        func() error { return third(n.ServeChunk(ctx, blockstore.ChunkID{VDisk: 1}, 0)) },
		"stacks":         func() error { return third(n.ServeStacks(ctx, nil, 10)) },
		"a layer":        func() error { return second(n.ServeLayer(ctx, LayerRequest{Chunk: blockstore.ChunkID{VDisk: 1}})) },
		"a version":      func() error { return second(n.ServeVersion(ctx, VersionRequest{Block: wal.Addr{VDisk: 1}})) },
		"how full it is": func() error { return second(n.ServeUsage(ctx)) },
		"a scrub":        func() error { return second(n.Scrub(ctx, nil)) },
	}
	odd[n.id].odd.Store(true)
	for what, call := range calls {
		if err := call(); !stderrors.Is(err, errOdd) {
			t.Errorf("%s from a device that cannot be read: %v", what, err)
		}
	}
	odd[n.id].odd.Store(false)
	odd[n.id].damaged.Store(true)
	checkRefusals(t, []refusal{{"a read of what stays damaged", calls["a read"](), errors.KindCorrupt, "stays damaged"}, {"a chunk of it", calls["a chunk"](), errors.KindCorrupt, "copy it from another"},
		{"a block of it", calls["a version"](), errors.KindCorrupt, "too"}})
	odd[n.id].damaged.Store(false)
	for what, call := range calls {
		if err := call(); err != nil {
			t.Errorf("%s, all being well again: %v", what, err)
		}
	}
}

// TestBeforeRaftRuns: a node that waits for its first members, or is closed, answers so.
func TestBeforeRaftRuns(t *testing.T) { synctest.Test(t, testBeforeRaftRuns) }

func testBeforeRaftRuns(t *testing.T) {
	c := newCluster(t, "a", "b")
	n := c.start("a") // b never comes
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for range 2 {
		checkRefusals(t, []refusal{
			{"a proposal", second(n.Propose(ctx, blockstore.Command{Kind: blockstore.CmdBeginEpoch, Epoch: 1})), errors.KindUnavailable, ""},
			{"a checkpoint", n.Checkpoint(ctx), errors.KindUnavailable, ""},
			{"adding", n.AddNonvoter(ctx, "c", "c:1"), errors.KindUnavailable, ""},
			{"promoting", n.Promote(ctx, "c"), errors.KindUnavailable, ""},
			{"removing", n.Remove(ctx, "c"), errors.KindUnavailable, ""},
			{"handing over", n.TransferLeadership(ctx, "c"), errors.KindUnavailable, ""},
			{"a proof", n.ProveLeadership(ctx), errors.KindUnavailable, ""},
			{"a read", third(n.ReadLocal(ctx, []wal.Span{{Count: 1}}, 0)), errors.KindNotReached, ""},
			{"skipping", third(n.SkipAbsentLocal(ctx, 1, 0, 0)), errors.KindNotReached, ""},
			{"a list", third(n.ServeStacks(ctx, nil, 1)), errors.KindNotReached, ""},
			{"a chunk", third(n.ServeChunk(ctx, blockstore.ChunkID{}, 0)), errors.KindNotReached, ""},
			{"a block", second(n.ServeVersion(ctx, VersionRequest{})), errors.KindNotReached, ""},
			{"an index", second(n.ServeApplied(ctx)), errors.KindNotReached, ""},
		})
		c.stop("a")
	}
}

// TestFilesInTheWay puts what cannot be in a node's data directory, and has it opened: as a node, and as what is left of a cluster.
func TestFilesInTheWay(t *testing.T) { virtually(t, testFilesInTheWay) }

func testFilesInTheWay(t *testing.T) {
	c := newCluster(t, "a", "b")
	c.limit.TrailingBytes = 1
	c.startAll()
	w := c.writer('x')
	for i := range uint64(5) {
		w.write(1, i, 1, 'a', 1)
	}
	const id = "a"
	c.caughtUp(w.last)
	c.checkpoint(c.node(id))
	w.write(1, 9, 1, 'a', 1)
	c.caughtUp(w.last)
	c.stop("a")
	c.stop("b")
	dir := c.dirOf(id)
	kept := filepath.Join(c.dir, "kept")
	blocks, aside := filepath.Join(dir, "blocks"), filepath.Join(c.dir, "blocks") // stays as it is
	must(t, os.Rename(blocks, aside))
	must(t, os.CopyFS(kept, os.DirFS(dir)))
	must(t, os.Rename(aside, blocks))
	restore := func() {
		must(t, os.Rename(blocks, aside))
		must(t, os.RemoveAll(dir))
		must(t, os.CopyFS(dir, os.DirFS(kept)))
		must(t, os.Rename(aside, blocks))
	}
	mark, err := replsync.EncodeMark(&replsync.Mark{Copying: true})
	must(t, err)
	put := func(name, text string) func() error {
		return func() error { return os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600) }
	}
	mkdir := func(name string) func() error {
		return func() error {
			_ = os.Remove(filepath.Join(dir, name))
			return os.MkdirAll(filepath.Join(dir, name, "x"), 0o700)
		}
	}
	snapshots := filepath.Join("raft", "snapshots")
	for _, tc := range []struct {
		what         string
		do           func() error
		node, remain errors.Kind // what the opening as either says
	}{
		{"the note of a copy is garbage", put(replsync.MarkFile, "x"), errors.KindCorrupt, errors.KindCorrupt},
		{"the note of a copy is of a newer version", put(replsync.MarkFile, string(bytes.Replace(mark, []byte(`"version": 2`), []byte(`"version": 9`), 1))), errors.KindTooNew, errors.KindTooNew},
		{"the note of a copy is a directory", mkdir(replsync.MarkFile), errors.KindIO, errors.KindIO},
		{"a copy is under way", put(replsync.MarkFile, string(mark)), anyKind, errors.KindCorrupt},
		{"the lock is a directory", mkdir("node.lock"), errors.KindIO, errors.KindIO},
		{"the identity is gone", func() error { return os.Remove(filepath.Join(dir, identity.File)) }, anyKind, errors.KindNotExist},
		{"the identity is garbage", put(identity.File, "x"), errors.KindCorrupt, errors.KindCorrupt},
		{"the identity is a directory", mkdir(identity.File), errors.KindIO, errors.KindIO},
		{"the term is gone", func() error { return os.Remove(filepath.Join(dir, "raft", raftlog.StableFile)) }, errors.KindCorrupt, errors.KindCorrupt},
		{"the term is a directory", mkdir(filepath.Join("raft", raftlog.StableFile)), errors.KindCorrupt, errors.KindCorrupt},
		{"the manifests are gone, and the log begins behind them", func() error { return os.RemoveAll(filepath.Join(dir, snapshots)) }, errors.KindCorrupt, errors.KindCorrupt},
		{"the manifests are a file", func() error { _ = os.RemoveAll(filepath.Join(dir, snapshots)); return put(snapshots, "x")() }, errors.KindIO, errors.KindIO},
		{"the log is a file", func() error {
			_ = os.RemoveAll(filepath.Join(dir, "raft", "log"))
			return put(filepath.Join("raft", "log"), "x")()
		}, errors.KindCorrupt, errors.KindCorrupt},
	} {
		restore()
		inc, err := Incarnation(dir, blockstore.NodeID(id))
		must(t, err)
		must(t, tc.do())
		if err := openAndStart(c, id); kindOf(err) != tc.node && tc.node != anyKind {
			t.Errorf("%s: the node starts with %v, want %v", tc.what, err, tc.node)
		}
		restore()
		dev, err := device.Open(filepath.Join(dir, "blocks"), device.Options{NodeID: id, ClusterID: inc, Logger: slog.New(slog.DiscardHandler), NoDirect: true})
		must(t, err)
		must(t, tc.do())
		s, err := OpenSurvivor(dir, dev, slog.New(slog.DiscardHandler))
		if err == nil {
			s.Close()
		}
		if kindOf(err) != tc.remain {
			t.Errorf("%s: what is left opens with %v, want %v", tc.what, err, tc.remain)
		}
		must(t, dev.Close())
	}
}

// What an opening says: nothing; something.
const (
	opens   errors.Kind = 254
	anyKind errors.Kind = 255
)

func kindOf(err error) errors.Kind {
	if err == nil {
		return opens
	}
	return errors.KindOf(err)
}

// openAndStart returns the error that a node is opened with, or ends itself with.
func openAndStart(c *cluster, id string) error {
	n, err := c.open(id, nil)
	if err != nil {
		return err
	}
	go n.mux.Serve()
	defer func() { n.Close(); n.mux.Close(); n.dev.Close() }()
	if err := n.Start(context.Background()); err != nil {
		return err
	}
	for range 6000 {
		select {
		case err := <-n.fatal:
			return err
		case <-time.After(10 * time.Millisecond):
		}
		if n.raft.Load() != nil {
			return nil
		}
	}
	return fmt.Errorf("it neither starts nor ends")
}
