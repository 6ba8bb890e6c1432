package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"dfs/admin"
	"dfs/fs"
	"dfs/pool/report"
	"dfs/wal"
)

// writeSynced writes a stream of the greatest size.
func (p *poolRun) writeSynced(t *testing.T, m *mount, name string) {
	t.Helper()
	s, _, ctx := m.now()
	e, h, _, err := s.Create(ctx, kernel, fs.RootIno, name, 0o644, rdwr)
	f := &streamFile{file: file{name, e.Attr.Ino}}
	if err == nil {
		_, err = s.Write(ctx, h, f.content(0, streamBytesMax), 0, fs.WriteOptions{})
	}
	if err := cmp.Or(err, s.Fsync(ctx, h, false)); err != nil {
		t.Fatal(err)
	}
	f.synced.Store(streamBytesMax)
	p.streams.all = append(p.streams.all, f)
}

// While all pool disks hang, direct writes go through the log. They survive a kill, and reach the pool later.
func TestDirectWritesWhileDisksHang(t *testing.T) {
	form{outsets: copyOutsets}.script(t, func(w *world, m *mount) {
		p := w.pool
		s, _, _ := m.now()
		write := func(name string) { p.writeSynced(t, m, name) }
		time.Sleep(5 * time.Second)
		write("first") // the session learns of the pool
		write("direct")
		before, start := s.DirectWrites(), time.Now()
		for _, d := range p.allDisks() {
			d.Hang()
		}
		write("logged")
		after, took := s.DirectWrites(), time.Since(start)
		if before.Pooled == 0 || after.Pooled != before.Pooled || after.Logged == before.Logged || took > 3*time.Second {
			t.Errorf("direct writes went from %+v to %+v, in %v", before, after, took)
		}
		m.crash()
		for _, d := range p.allDisks() {
			d.Resume()
		}
		w.startMount(m) // the mover skips the killed mount's files until a successor has ended its absence
		if err := m.stop(); err != nil {
			t.Error(err)
		}
		p.checkAtRest()
		if live := p.audit.observe().LiveBlocks * wal.BlockSize; live < 3*streamBytesMax {
			t.Errorf("only %d bytes have reached the pool", live)
		}
	})
}

// A well filled pool follows its nodes without a command. The seeds' pools are too empty for that.
func TestWidthFollowsTheNodes(t *testing.T) {
	const files = 14
	first := outset{layout: withParity(1), spare: 1, diskMiB: 24}
	form{outsets: []outset{first}, parity: true}.script(t, func(w *world, m *mount) {
		p := w.pool
		awaitWidth := func(width int, after string) {
			p.await(fmt.Sprintf("width %d after %s", width, after), p.settledAt(width, files*streamBytesMax))
		}
		time.Sleep(5 * time.Second)
		for i := range files {
			p.writeSynced(t, m, fmt.Sprint("file", i))
		}
		awaitWidth(2, "the writes")
		p.join(p.storage[0])
		awaitWidth(3, "a fourth node")
		lost := p.allDisks()[0]
		lost.lost.Store(true)
		lost.Cut()
		awaitWidth(2, "a loss")
		p.newDisk(w.nodes[0].id, &w.nodes[0].bay)
		awaitWidth(3, "a new disk")
		m.crash()
		p.checkAtRest()
	})
}

// With 3+2 on five nodes, a lost disk leaves a spare shard, so only a command narrows the data. Seed 1812147865 of
// TestParitySimulation can end in that state.
func TestDataWithASpareShardNarrowsOnCommand(t *testing.T) {
	first := outset{layout: withParity(2), storage: 2, diskMiB: 24}
	form{outsets: []outset{first}, parity: true}.script(t, func(w *world, m *mount) {
		p := w.pool
		time.Sleep(5 * time.Second)
		p.writeSynced(t, m, "file")
		p.await("width 3", p.settledAt(3, streamBytesMax))
		m.crash()
		lost := p.allDisks()[0]
		lost.lost.Store(true)
		lost.Cut()
		p.checkAtRest()
	})
}

// Five nodes go from 4+1 to 3+2, and repair a head. The audit must see each of rareParityEvents.
func TestRareParityEvents(t *testing.T) {
	first := outset{layout: withParity(1), storage: 2, diskMiB: 24}
	form{outsets: []outset{first}, parity: true}.script(t, func(w *world, m *mount) {
		p := w.pool
		awaitWidth := func(width int, after string) {
			p.await(fmt.Sprintf("width %d after %s", width, after), p.settledAt(width, streamBytesMax))
		}
		time.Sleep(5 * time.Second)
		p.writeSynced(t, m, "first")
		awaitWidth(4, "the first write")
		p.await("parity 2", func(ctx context.Context, c *admin.Client) error {
			_, err := c.SetPoolLayout(ctx, withParity(2))
			return err
		})
		awaitWidth(3, "the command")
		p.writeSynced(t, m, "second")
		awaitWidth(3, "the second write")
		m.crash()
		rotten := p.allDisks()[0]
		rotten.rotten.Store(true)
		rotten.RotBlock(*rotten.lastHead.Load())
		p.checkAtRest()
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, event := range rareParityEvents {
			if p.counts[event] == 0 {
				t.Errorf("no %s", event)
			}
		}
	})
}

// settledAt checks that the pool is idle, and that so many bytes have a width. Very short slots need not widen.
func (p *poolRun) settledAt(width int, bytes uint64) command {
	return func(ctx context.Context, c *admin.Client) error {
		if err := cmp.Or(p.idle(ctx, c), p.layoutsAreSettled()); err != nil {
			return err
		}
		status, err := c.PoolStatus(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(status.Layouts, func(l report.Layout) bool { return l.Data == width && l.Bytes >= bytes }) {
			return fmt.Errorf("the layouts are %+v", status.Layouts)
		}
		return nil
	}
}
