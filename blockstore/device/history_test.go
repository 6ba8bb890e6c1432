package device

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/chunkmap"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/wal"
)

// logEntry is a record, or a change of the set of snapshots if rec is nil.
type logEntry struct {
	rec   *wal.Record
	views []blockstore.View // after the entry
}

// version is the model of one view.
type version struct {
	*model
	written map[wal.Addr]uint64 // the index of each block's last write
}

func (v version) clone() version {
	c := version{newModel(), maps.Clone(v.written)}
	for a, b := range v.blocks {
		block := *b
		c.blocks[a] = &block
	}
	return c
}

// history is a random log with snapshots, and the content of every view at its end.
type history struct {
	g        *gen
	log      []logEntry // entry i has index i+1
	versions map[blockstore.View]version
}

func newHistory(g *gen) *history {
	live := version{newModel(), map[wal.Addr]uint64{}}
	return &history{g: g, versions: map[blockstore.View]version{blockstore.Live: live}}
}

func (h *history) end() uint64 { return uint64(len(h.log)) }

func (h *history) viewsAt(index uint64) []blockstore.View {
	if index == 0 {
		return nil
	}
	return h.log[index-1].views
}

// grow appends a random entry.
func (h *history) grow() {
	views := h.viewsAt(h.end())
	switch n := h.g.r.IntN(40); {
	case n < 4 && len(views) < 5:
		v := blockstore.View(h.end() + 1)
		h.versions[v] = h.versions[blockstore.Live].clone()
		h.log = append(h.log, logEntry{views: append(slices.Clone(views), v)})
	case n < 7 && len(views) > 0:
		h.deleteSnapshot(h.g.r.IntN(len(views)))
	default:
		h.write(h.record())
	}
}

// record returns a random record. Most stay within two chunks, so that their layers overlap.
func (h *history) record() *wal.Record {
	rec := h.g.record()
	if h.g.r.IntN(3) == 0 {
		return rec
	}
	for i := range rec.Ranges {
		rec.Ranges[i].Addr = wal.Addr{VDisk: genDisks[0], Block: rec.Ranges[i].Block % 44}
	}
	if h.g.r.IntN(8) == 0 {
		rec.Zeros = append(rec.Zeros, wal.Span{VDisk: genDisks[0], Block: h.g.r.Uint64N(20), Count: 28})
	}
	return rec
}

func (h *history) deleteSnapshot(i int) {
	views := h.viewsAt(h.end())
	delete(h.versions, views[i])
	h.log = append(h.log, logEntry{views: slices.Delete(slices.Clone(views), i, i+1)})
}

func (h *history) write(rec *wal.Record) {
	h.log = append(h.log, logEntry{rec, h.viewsAt(h.end())})
	live := h.versions[blockstore.Live]
	live.apply(rec)
	for _, s := range rec.Zeros {
		for i := range s.Count {
			live.written[wal.Addr{VDisk: s.VDisk, Block: s.Block + i}] = h.end()
		}
	}
	for _, r := range rec.Ranges {
		live.written[r.Addr] = h.end()
	}
	maps.DeleteFunc(live.written, func(a wal.Addr, _ uint64) bool { return live.blocks[a] == nil })
}

// usage counts the versions of blocks that only snapshots contain.
func (h *history) usage() blockstore.SnapshotUsage {
	type blockVersion struct {
		wal.Addr
		written uint64
	}
	holders := map[blockVersion][]blockstore.View{}
	for view, v := range h.versions {
		for a, index := range v.written {
			holders[blockVersion{a, index}] = append(holders[blockVersion{a, index}], view)
		}
	}
	u := blockstore.SnapshotUsage{Exclusive: map[blockstore.View]uint64{}, Runs: map[[2]blockstore.View]uint64{}}
	for _, views := range holders {
		if slices.Contains(views, blockstore.Live) {
			continue
		}
		u.Runs[[2]blockstore.View{slices.Min(views), slices.Max(views)}]++
		if u.Held++; len(views) == 1 {
			u.Exclusive[views[0]]++
		}
	}
	return u
}

// compare checks every view, the counts and the changes of a device that has applied the whole log.
func (h *history) compare(d *Device) error {
	for view, v := range h.versions {
		if bad, err := differs(d.At(view), v.model, nil); err != nil || len(bad) > 0 {
			return fmt.Errorf("view %d: bad blocks %+v, error %w", view, bad, err)
		}
	}
	got, want := d.SnapshotUsage(), h.usage()
	if got.Held != want.Held || !maps.Equal(got.Exclusive, want.Exclusive) || !maps.Equal(got.Runs, want.Runs) {
		return fmt.Errorf("usage is %+v, want %+v", got, want)
	}
	views := append(slices.Clone(h.viewsAt(h.end())), blockstore.Live)
	if err := compareDiffs(d, views); err != nil {
		return err
	}
	for i, to := range views {
		for _, from := range append([]blockstore.View{0}, views[:i]...) {
			if err := h.compareChanges(d, from, to); err != nil {
				return fmt.Errorf("changes from %d to %d: %w", from, to, err)
			}
		}
	}
	return d.checkStacks()
}

func (h *history) compareChanges(d *Device, from, to blockstore.View) error {
	var old map[wal.Addr]uint64
	if from != 0 {
		old = h.versions[from].written
	}
	want := map[wal.Addr]bool{} // true: written; false: trimmed
	for a := range old {
		want[a] = false
	}
	for a, index := range h.versions[to].written {
		if want[a] = true; old[a] == index {
			delete(want, a)
		}
	}
	got := map[wal.Addr]bool{}
	for after, more := (*blockstore.ChunkID)(nil), true; more; more = after != nil {
		page, next, err := d.Changes(from, to, after, 7)
		if err != nil {
			return err
		}
		for _, c := range page {
			for slot := range geom.SlotsOf(c.Written).Or(geom.SlotsOf(c.Trimmed)).All {
				got[wal.Addr{VDisk: c.VDisk, Block: c.Span().Block + uint64(slot)}] = c.Written[slot/8]&(1<<(slot%8)) != 0
			}
		}
		after = next
	}
	if !maps.Equal(got, want) {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

// checkStacks checks the form of every stack, and that each window in use has one owner or is in quarantine.
func (d *Device) checkStacks() error {
	stacks, err := d.chunks.ListAfter(nil, 1<<20)
	if err != nil {
		return err
	}
	windows := d.quarantined()
	for _, s := range stacks {
		layers := s.Entry.Layers()
		for i, l := range layers {
			if !chunkmap.PossibleLayer(s.ID, &l) || i > 0 && l.Birth <= layers[i-1].Birth {
				return fmt.Errorf("layer %d of chunk %v is impossible: %+v", i, s.ID, layers)
			}
			if l.Win != window.None {
				windows = append(windows, l.Win)
			}
		}
	}
	used := d.usedWindows()
	if slices.Sort(windows); !slices.Equal(windows, used) {
		return fmt.Errorf("windows %x have owners, but %x are in use", windows, used)
	}
	return nil
}

// readStacks returns the layers of all chunks that some view contains.
func readStacks(d *Device) (all []blockstore.Layer, err error) {
	infos, err := d.Stacks(nil, 1<<20)
	if err != nil {
		return nil, err
	}
	for _, info := range infos {
		for from, more := blockstore.View(0), true; more; more = from != 0 {
			l, bad, err := d.ReadLayer(info.ChunkID, from)
			if err != nil || len(bad) > 0 {
				return nil, fmt.Errorf("chunk %v: bad blocks %+v, error %w", info.ChunkID, bad, err)
			}
			if from = l.Next; len(l.Data)+len(l.Holes) > 0 {
				l.Data = bytes.Clone(l.Data)
				all = append(all, l)
			}
		}
	}
	return all, nil
}
