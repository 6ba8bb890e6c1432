package raftstore

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/tests/support/expect"
	"dfs/tests/support/simdisk"
	"dfs/wal"
)

const agedVDisk = 10

// aging describes a file, and the nights that it has seen. Each night has some edits, and then a snapshot.
type aging struct{ blocks, nights, editsPerNight int }

// agedCluster has such a file on simulated disks, and a follower that is stopped.
type agedCluster struct {
	*cluster
	aging
	w         *writer
	rng       *rand.Rand
	snapshots []blockstore.View
	away      string
	power     *simdisk.Power // of the node that is away
	missed    int            // the blocks that have changed since it left
}

// firstContent is unique to a block of the file.
func firstContent(block uint64) []byte {
	return fmt.Appendf(fill(0, 0)[:wal.BlockSize-8], "%8d", block)
}

func newAgedCluster(t *testing.T, age aging, seed uint64) *agedCluster {
	c := &agedCluster{cluster: newCluster(t, "a", "b", "c"), aging: age, rng: rand.New(rand.NewPCG(seed, 1))}
	c.limit.TrailingBytes = 1
	c.disks = map[string]*simdisk.Disk{}
	powers := map[string]*simdisk.Power{"a": newPower(seed), "b": newPower(seed), "c": newPower(seed)}
	for id, power := range powers {
		c.disks[id] = simdisk.New(power)
	}
	c.startAll()
	c.w = c.writer('x')
	c.w.write(cutLogBlock.VDisk, 0, 1, 'o', 1)
	c.do(blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(blockstore.FeatureSnapshots),
		Writer: c.w.ses.Writer})
	var file []wal.Range
	for block := range uint64(age.blocks) {
		file = append(file, wal.Range{VDisk: agedVDisk, Block: block, Data: firstContent(block)})
	}
	for part := range slices.Chunk(file, 16) {
		c.record(&wal.Record{Ranges: part, AllocDelta: int64(len(part))})
	}
	for range age.nights {
		c.night()
	}
	c.caughtUp(c.w.last)
	n := c.follower()
	c.checkpoint(n)
	c.stop(n.id)
	c.away, c.power = n.id, powers[n.id]
	c.missed = 1 // cutLogBlock
	return c
}

func (c *agedCluster) do(cmd blockstore.Command) {
	res := c.propose(cmd)
	c.w.must(res)
	c.w.last = res.Index
}

func (c *agedCluster) record(rec *wal.Record) {
	c.w.seq++
	c.do(c.w.command(c.w.seq, rec))
}

// edit changes a few bytes in so many blocks. It spares block 0.
func (c *agedCluster) edit(blocks int) {
	rec := &wal.Record{}
	for _, n := range c.rng.Perm(c.blocks - 1)[:blocks] {
		at := wal.Addr{VDisk: agedVDisk, Block: uint64(n + 1)}
		rec.Ranges = append(rec.Ranges, wal.Range{Addr: at, Data: fmt.Append(nil, "edit ", c.w.seq)})
	}
	c.record(rec)
	c.missed += blocks
}

func (c *agedCluster) night() {
	c.edit(c.editsPerNight)
	c.do(blockstore.CreateSnapshotCommand(fmt.Sprint(c.w.last), time.Unix(1, 0)))
	c.snapshots = append(c.snapshots, blockstore.View(c.w.last))
}

// thin deletes every other snapshot, and waits until the running nodes have folded the layers.
func (c *agedCluster) thin() {
	for pair := range slices.Chunk(c.snapshots, 2) {
		c.do(blockstore.DeleteSnapshotCommand(pair[0]))
	}
	c.caughtUp(c.w.last)
	for _, n := range c.running() {
		c.eventually("the layers are folded", func() bool { return n.dev.SnapshotUsage().Unreclaimed == 0 })
	}
}

// comeBack starts the node beyond the log. It compares all layers afterwards, and returns the bytes that travelled.
func (c *agedCluster) comeBack(change func(*Options)) (travelled int) {
	c.t.Helper()
	c.cutLog(c.w)
	n := c.startWith(c.away, change)
	c.caughtUp(c.w.last)
	if !reflect.DeepEqual(c.layersOf(n), c.layersOf(c.leader())) {
		c.t.Error("the replicas have different layers")
	}
	return int(n.CatchUp().Bytes)
}

// layersOf returns what dfs compare hashes. It reads the device, so that no repair hides a damaged block.
func (c *agedCluster) layersOf(n *testNode) (layers []blockstore.Layer) {
	for _, info := range expect.Value(n.dev.Stacks(nil, 1<<10)) {
		for from, more := blockstore.View(0), true; more; more = from != 0 {
			l, bad, err := n.dev.ReadLayer(info.ChunkID, from)
			if err != nil || len(bad) > 0 {
				c.t.Fatalf("node %s, chunk %v: damaged %v, %v", n.id, info.ChunkID, bad, err)
			}
			l.Data = slices.Clone(l.Data) // its buffer has the size of the chunk
			layers = append(layers, l)
			from = l.Next
		}
	}
	return layers
}

// storedBlocks bounds the versions of blocks that the node had when it left.
func (c *agedCluster) storedBlocks() int { return 1 + c.blocks + c.nights*c.editsPerNight }

// checkCost expects each missed block once, and at most one digest for each stored block.
func (c *agedCluster) checkCost(travelled int) {
	c.t.Helper()
	changed := c.missed * wal.BlockSize
	c.t.Logf("%d KiB travelled for %d KiB of changed blocks", travelled>>10, changed>>10)
	if travelled < changed || travelled > changed+c.storedBlocks()*reuse.DigestBytes {
		c.t.Error("that is not the changed blocks and the digests")
	}
}

func TestCopyFetchesOnlyChangedBlocks(t *testing.T) {
	for name, age := range map[string]aging{
		"20 snapshots":     {blocks: 512, nights: 20, editsPerNight: 20},
		"60 snapshots":     {blocks: 256, nights: 60, editsPerNight: 10},
		"two large stacks": {blocks: 512, nights: 11, editsPerNight: 450},
	} {
		inVirtualTime(t, name, func(t *testing.T) {
			c := newAgedCluster(t, age, 0)
			c.night()
			c.edit(5)
			c.checkCost(c.comeBack(nil))
		})
	}
	inVirtualTime(t, "1,000 edits without a snapshot", func(t *testing.T) {
		c := newAgedCluster(t, aging{blocks: 4096}, 0)
		c.edit(1000)
		c.checkCost(c.comeBack(nil))
	})
}

var oneWeek = aging{blocks: 48, nights: 7, editsPerNight: 12}

func TestCopyReusesLayersThatOthersHaveFolded(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newAgedCluster(t, oneWeek, 0)
		c.night()
		c.record(&wal.Record{Trims: []wal.Span{{VDisk: agedVDisk, Block: 10, Count: 10}}, AllocDelta: -10})
		c.thin()
		c.checkCost(c.comeBack(nil))
	})
}

// rotFirstBlock damages block 0 on the node that is away. The block is in the lowest layer, and in every view.
func (c *agedCluster) rotFirstBlock() {
	file := expect.Value(simdisk.Volume{Disk: c.disks[c.away]}.Open("small.0000.data", false))
	data := make([]byte, 1<<20)
	expect.NoError(c.t, file.ReadAt(data, 0))
	at := bytes.Index(data, firstContent(0))
	if at < 0 {
		c.t.Fatal("the block is not on the disk")
	}
	expect.NoError(c.t, file.WriteAt([]byte("rotten"), int64(at)))
}

// TestRottenBlockOfAnUnchangedChunk: a copy does not read such a chunk, so the comparison has to repair the block.
func TestRottenBlockOfAnUnchangedChunk(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newAgedCluster(t, oneWeek, 0)
		c.rotFirstBlock()
		c.cutLog(c.w)
		n := c.start(c.away)
		c.caughtUp(c.w.last)
		l, err := n.Auditor().ServeLayer(t.Context(), LayerRequest{Chunk: blockstore.ChunkID{VDisk: agedVDisk}})
		if err != nil || !bytes.HasPrefix(l.Data, firstContent(0)) || n.Status().Repairs.Repaired != 1 {
			t.Errorf("repairs: %+v, %v", n.Status().Repairs, err)
		}
		c.checkCost(int(n.CatchUp().Bytes))
	})
}

func TestCopyReplacesARottenBlockOfAnUnchangedLayer(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newAgedCluster(t, oneWeek, 0)
		c.rotFirstBlock()
		c.missed++
		c.night()
		c.checkCost(c.comeBack(nil))
	})
}

// unreadableLayers fails to read the upper layers for a copy.
type unreadableLayers struct{ blockstore.Device }

func (d unreadableLayers) CollectLayer(id blockstore.ChunkID, n int, add func([]byte)) (bool, error) {
	if n > 0 {
		return true, errOdd
	}
	return d.Device.CollectLayer(id, n, add)
}

func TestCopyFetchesWhatItCannotRead(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newAgedCluster(t, oneWeek, 0)
		c.night()
		c.missed += (c.nights - 1) * c.editsPerNight
		c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return unreadableLayers{d} }
		c.checkCost(c.comeBack(nil))
	})
}

// failingPower loses the power soon after a copy has put some layers.
type failingPower struct {
	blockstore.Device
	power  *simdisk.Power
	layers int
	commit bool // the layers so far become durable first, as they do in a long copy
}

func (d *failingPower) PutLayer(l blockstore.Layer) error {
	d.layers--
	if d.layers == 0 {
		if err := d.prepareLoss(); err != nil {
			return err
		}
	}
	return d.Device.PutLayer(l)
}

func (d *failingPower) prepareLoss() error {
	const chunksPerCommit = 1024
	for i := uint64(0); d.commit && i < chunksPerCommit; i++ {
		filler := blockstore.ChunkData{Present: []byte{1, 0}, Data: fill(0, 0),
			VDisk: 1000 + i}
		if err := d.PutChunk(filler); err != nil {
			return err
		}
	}
	d.power.FailWithin(6)
	return nil
}

// TestPowerLossWhileBlocksAreReused: the next copy finds old stacks, new ones, the lower half of one, or torn blocks.
func TestPowerLossWhileBlocksAreReused(t *testing.T) {
	for seed := range 8 {
		inVirtualTime(t, fmt.Sprint(seed), func(t *testing.T) {
			age, layers := oneWeek, 2+seed
			if inPlace := seed >= 6; inPlace { // a chunk without snapshots is overwritten
				age.nights, layers = 0, 2
			}
			c := newAgedCluster(t, age, uint64(seed))
			c.thin()
			c.edit(20)
			c.cutLog(c.w)
			c.wrap = func(_ string, d blockstore.Device) blockstore.Device {
				return &failingPower{Device: d, power: c.power, layers: layers, commit: seed%2 == 1}
			}
			c.start(c.away)
			c.eventually("the power fails", c.power.Off)
			c.stop(c.away)
			c.disks[c.away].Lose(simdisk.Torn)
			c.power.Restore()
			c.wrap = nil
			c.night()
			if c.comeBack(nil) == 0 {
				t.Error("nothing was copied")
			}
		})
	}
}
