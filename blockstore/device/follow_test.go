package device

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/wal"
)

// copyRun is a catch-up as raftstore makes it, from a source that is being written to.
type copyRun struct {
	t         *testing.T
	g         *gen
	m         *model
	source, d *Device
	log       []*wal.Record
	goal      int // so many records are followed
}

func (r *copyRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *copyRun) write(records int) {
	for range records {
		rec := r.g.record()
		r.log = append(r.log, rec)
		r.m.apply(rec)
		r.must(r.source.Apply(uint64(len(r.log)), rec))
	}
}

func (r *copyRun) lasts(d *Device, after *blockstore.ChunkID) map[blockstore.ChunkID]uint64 {
	list, err := d.Chunks(after, 1000)
	r.must(err)
	lasts := map[blockstore.ChunkID]uint64{}
	for _, c := range list {
		lasts[c.ChunkID] = c.LastIndex
	}
	return lasts
}

func upTo(last blockstore.ChunkID) func(blockstore.ChunkID) bool {
	return func(id blockstore.ChunkID) bool { return !geom.Less(last, id) }
}

// step copies the next chunk that either has, if it differs, follows a part of the log, and returns the chunk; nil at the end.
func (r *copyRun) step(after *blockstore.ChunkID) *blockstore.ChunkID {
	theirs, mine := r.lasts(r.source, after), r.lasts(r.d, after)
	ids := slices.AppendSeq(slices.Collect(maps.Keys(theirs)), maps.Keys(mine))
	if len(ids) == 0 {
		return nil
	}
	id := slices.MinFunc(ids, blockstore.ChunkID.Compare)
	r.write(r.g.r.IntN(4))
	if theirs[id] != mine[id] {
		c, _, err := r.source.ReadChunk(id)
		r.must(err)
		r.must(r.d.PutChunk(c))
	}
	if r.g.r.IntN(2) == 0 {
		r.must(r.d.commitIncomplete())
	}
	for range r.g.r.IntN(len(r.log) - r.goal + 1) {
		r.goal++
		r.must(r.d.Follow(uint64(r.goal), r.log[r.goal-1], upTo(id)))
	}
	return &id
}

// TestFollow: a catch-up that follows the log, and begins again after each loss of power, ends with the source's content.
func TestFollow(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			vol := newFakeVolume(seed)
			r := &copyRun{t: t, g: &gen{rand.New(rand.NewPCG(seed, 5))}, m: newModel(), source: mustOpen(t, t.TempDir(), newFakeVolume(0)), d: mustOpen(t, t.TempDir(), vol)}
			r.write(40)
			losses := seed % 4
			for done := r.step(nil); done != nil; done = r.step(done) {
				if losses > 0 && r.g.r.IntN(6) == 0 {
					r.must(r.d.Close())
					vol.powerLoss()
					r.d, r.goal, done, losses = mustOpen(t, r.d.status.Dir, vol), 0, nil, losses-1
				}
			}
			r.must(r.d.ResetTo(uint64(r.goal), nil))
			for ; r.goal < len(r.log); r.goal++ {
				r.must(r.d.Apply(uint64(r.goal+1), r.log[r.goal]))
			}
			mustEqual(t, r.d, r.m)
			r.must(r.d.checkInvariants())
		})
	}
}

// TestFollowLeavesAlone: chunks that hold the record, and those that are still to be copied.
func TestFollowLeavesAlone(t *testing.T) {
	behind, ahead, later := geom.ChunkOf(5, 256), geom.ChunkOf(5, 512), geom.ChunkOf(5, 768)
	all := []wal.Span{{VDisk: 5, Block: 257, Count: 512}}
	for what, rec := range map[string]*wal.Record{
		"trims":  {Trims: all},
		"zeros":  {Zeros: all},
		"ranges": {Ranges: slices.Concat(part(5, 256, 0, "x").Ranges, part(5, 512, 0, "x").Ranges, part(5, 768, 0, "x").Ranges)},
	} {
		r := &copyRun{t: t, d: mustOpen(t, t.TempDir(), newFakeVolume(1))}
		r.must(r.d.Apply(1, part(5, 256, 0, "old")))
		r.must(r.d.Apply(2, part(5, 768, 0, "old")))
		r.must(r.d.Apply(9, part(5, 512, 0, "new")))
		r.must(r.d.Follow(5, rec, upTo(ahead)))
		if got := r.lasts(r.d, nil); !maps.Equal(got, map[blockstore.ChunkID]uint64{behind: 5, ahead: 9, later: 2}) {
			t.Errorf("%s: last indices %v", what, got)
		}
	}
}

// TestCopyFromASourceThatIsBehind: older content that was put just before a crash does not have the last index of the newer.
func TestCopyFromASourceThatIsBehind(t *testing.T) {
	vol := newFakeVolume(1)
	r := &copyRun{t: t, d: mustOpen(t, t.TempDir(), vol)}
	id := geom.ChunkOf(5, 0)
	put := func(last uint64) {
		r.must(r.d.PutChunk(blockstore.ChunkData{ChunkInfo: blockstore.ChunkInfo{ChunkID: id, LastIndex: last}, Present: []byte{1, 0}, Data: bytes.Repeat([]byte{byte(last)}, blockSize)}))
	}
	put(20)
	r.must(r.d.commitIncomplete())
	put(15)
	r.must(r.d.Close())
	vol.processDeath()
	if last := r.lasts(mustOpen(t, r.d.status.Dir, vol), nil)[id]; last == 20 {
		t.Error("the content of index 15 has the last index 20")
	}
}
