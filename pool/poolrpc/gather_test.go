package poolrpc

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
	"dfs/pool/stripe"
)

// setDown tells readers that the disks whose bits are set do not work, and makes that true.
func (w *world) setDown(nodes []*testNode, down uint) {
	for i, n := range nodes {
		isDown := down>>i&1 != 0
		n.setDead(isDown)
		w.locked(func() { w.copies[i].Down = isDown })
	}
}

// rot changes one row of one slot.
func (n *testNode) rot(slot, row int) { n.slots[slot].Row(row)[17]++ }

// pulled pulls one shard of the slots, checks each that arrives, and returns the others.
func (w *world) pulled(host string, from []pool.Location, shard slot.Shard, slots []slot.Data) slot.Set {
	w.t.Helper()
	c, arrived := w.client(host), 0
	part := slot.Part{Segment: testSegment, Shard: shard}
	missing, err := c.Pull(w.t.Context(), from, part, slot.Range(0, len(slots)), func(s *Slot) error {
		arrived++
		if !sameShard(s, shardOf(c.coder, slots[s.Slot], shard)) {
			w.t.Errorf("shard %v of slot %d is wrong", shard, s.Slot)
		}
		return nil
	})
	if err != nil || arrived+missing.Count() != len(slots) {
		w.t.Fatalf("%d slots have arrived, and %d are missing: %v", arrived, missing.Count(), err)
	}
	return missing
}

func TestADegradedReadFetchesNoExtraBytes(t *testing.T) {
	slots := pieces(0, slot.PerRun, slot.Full)
	for width := 2; width <= slot.WidthMax; width++ {
		inWorld(t, func(t *testing.T, w *world) {
			nodes := w.newLayout(width, slot.ParityMax)
			w.store(slots)
			for down := range uint(1) << len(nodes) {
				if bits.OnesCount(down) > slot.ParityMax {
					continue
				}
				w.setDown(nodes, down)
				c, before, start := w.client("client"), w.traffic("client").received, time.Now()
				must(t, readBack(t.Context(), c, slots))
				ratio := float64(w.traffic("client").received-before) / float64(len(slots)*slot.PieceBytes)
				if ratio > 1.01 || time.Since(start) >= getPatience {
					t.Errorf("width %d without %b: received %.2f times the data in %v", width, down, ratio, time.Since(start))
				}
			}
		})
	}
}

func TestASmallReadAsksOneShard(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(4, 2)
		w.store(pieces(0, 1, slot.Full))
		must(t, readBack(t.Context(), w.client("client"), pieces(0, 1, 1<<6)))
		for i, n := range nodes {
			if (n.reads > 0) != (i == 2) {
				t.Errorf("shard %d served %d reads", i, n.reads)
			}
		}
	})
}

func TestGetDecodesAroundASilentShard(t *testing.T) {
	for name, fault := range map[string]func(*testNode){
		"dead":    func(n *testNode) { n.setDead(true) },
		"dying":   func(n *testNode) { time.AfterFunc(10*time.Millisecond, func() { n.setDead(true) }) },
		"hanging": func(n *testNode) { n.delay("Read", time.Hour, nil) },
		"failing": func(n *testNode) { n.delay("Read", 100*time.Millisecond, errors.Of(errors.KindIO)) },
	} {
		inWorld(t, func(t *testing.T, w *world) {
			nodes := w.newLayout(3, 1)
			slots, c := w.store(mixedPieces()), w.client("client")
			fault(nodes[0])
			for _, limit := range []time.Duration{time.Second, 100 * time.Millisecond} {
				start := time.Now()
				must(t, readBack(t.Context(), c, slots))
				if time.Since(start) > limit {
					t.Errorf("%s: took %v, want at most %v", name, time.Since(start), limit)
				}
			}
		})
	}
}

// A pointer loses a block when that is overwritten. The parity still depends on the block.
func TestAPointersSmallerMaskIsDecodedWithTheStoredOne(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(4, 1)
		w.store(pieces(0, 1, 0b1011))
		clear(nodes[0].slots)
		c := w.client("client")
		must(t, readBack(t.Context(), c, pieces(0, 1, 0b1)))
		wantKind(t, readBack(t.Context(), c, pieces(0, 1, 0b100)), errors.KindCorrupt)
		other := pieces(0, 1, 0b10)
		other[0].Ino++
		wantKind(t, readBack(t.Context(), c, other), errors.KindCorrupt)
	})
}

func TestRotInDifferentRowsOfAllShardsLosesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(3, 1)
		slots, c := w.store(pieces(0, 2, slot.Full)), w.client("client")
		for i, n := range nodes {
			n.rot(1, i)
			n.badSectors = 1 << (10 + i)
		}
		must(t, readBack(t.Context(), c, slots))
		synctest.Wait()
		for _, n := range nodes[:3] {
			if n.damaged != slot.SetOf(1) {
				t.Errorf("the damage of shard %v was not reported", n.Shard)
			}
		}
		for _, n := range nodes {
			if missing := w.pulled(n.Node, w.copies, n.Shard, slots); missing != "" {
				t.Errorf("shard %v cannot repair itself", n.Shard)
			}
		}
		nodes[2].rot(1, 1)
		wantKind(t, readBack(t.Context(), c, slots), errors.KindCorrupt)
		if lost, err := c.Probe(t.Context(), w.copies, slots[1].Info); lost != 0b110<<3 || err != nil {
			t.Errorf("lost blocks %b, %v", lost, err)
		}
	})
}

func TestOneIntactHeadServesAllShards(t *testing.T) {
	for intact := range 4 {
		inWorld(t, func(t *testing.T, w *world) {
			nodes := w.newLayout(3, 1)
			slots, c := w.store(mixedPieces()), w.client("client")
			for i, n := range nodes {
				n.rottenHeads = i != intact
			}
			nodes[1].rot(0, 4)
			must(t, readBack(t.Context(), c, slots))
			must(t, readBack(t.Context(), c, pieces(0, 1, 1<<13)))
			nodes[intact].rottenHeads = true
			wantKind(t, readBack(t.Context(), c, slots), errors.KindCorrupt)
		})
	}
}

// A disk calls a slot absent if its head and the wanted rows are zeros, as after the repair of a rotten record.
func TestARefusalCostsOnlyTheRowsThatWereAskedFor(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(2, 1)
		w.store(pieces(0, 1, slot.Full))
		nodes[0].rottenHeads, nodes[0].erased = true, 1
		nodes[0].rot(0, 0)
		nodes[1].rot(0, 20)
		must(t, readBack(t.Context(), w.client("client"), pieces(0, 1, 1<<41|1)))
	})
}

// A head may be damaged in memory, before it gets its checksum.
func TestGetTakesGoodBlocksFromShardsWhoseHeadsDisagree(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(2, 1)
		slots, c := w.store(pieces(0, 1, slot.Full)), w.client("client")
		nodes[1].slots[0].Sums[0]++
		for c.rotation = range nodes {
			must(t, readBack(t.Context(), c, slots))
		}
	})
}

func TestWrongParityWithFittingChecksumsIsNeverBelieved(t *testing.T) {
	for wrong := 2; wrong < 4; wrong++ {
		inWorld(t, func(t *testing.T, w *world) {
			nodes := w.newLayout(2, 2)
			slots, c := w.store(pieces(0, 1, slot.Full)), w.client("client")
			c.rotation = 0
			nodes[wrong].rot(0, 3)
			nodes[wrong].slots[0].SetParitySums(nodes[wrong].slots[0].Row)
			clear(nodes[0].slots)
			must(t, readBack(t.Context(), c, slots))
			clear(nodes[1].slots)
			wantKind(t, readBack(t.Context(), c, slots), errors.KindCorrupt)
			if missing := w.pulled("new", w.copies, slot.Whole, slots); missing == "" {
				t.Error("the slot was pulled")
			}
		})
	}
}

func TestUnreachableShardsAreNotLost(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(2, 1)
		slots, c := w.store(pieces(0, 1, 0b11)), w.client("client")
		clear(nodes[0].slots)
		nodes[2].setDead(true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		wantKind(t, readBack(ctx, c, slots), errors.KindTimeout)
		_, err := c.Probe(t.Context(), w.copies, slots[0].Info)
		wantKind(t, err, errors.KindUnavailable)
		time.AfterFunc(time.Minute, func() { nodes[2].setDead(false) })
		must(t, readBack(t.Context(), c, slots))
	})
}

func TestGetFollowsConversions(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		slots, c, old := w.store(mixedPieces()), w.client("client"), w.nodes
		for _, width := range []int{2, 4, 1} {
			must(t, readBack(t.Context(), c, slots))
			next := w.newLayout(width, 1)
			w.store(slots)
			for _, n := range old {
				clear(n.slots)
			}
			old = next
		}
		must(t, readBack(t.Context(), c, slots))
	})
}

func TestEachLayoutSuppliesWhatItCan(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		narrow := w.newLayout(2, 1)
		slots, listed := w.store(pieces(0, 1, slot.Full)), w.copies
		wide := w.newLayout(3, 1)
		w.store(slots)
		w.locked(func() { w.copies = slices.Concat(listed, w.copies) })
		for i := range 2 {
			narrow[i].rot(0, 0)
			wide[i].rot(0, 9)
		}
		must(t, readBack(t.Context(), w.client("client"), slots))
		if missing := w.pulled("new", w.copies, slot.ShardOf(4, 4), slots); missing != "" {
			t.Error("the slot was not pulled")
		}
	})
}

func TestAnyShardIsPulledFromAnyLayout(t *testing.T) {
	slots := slices.Concat(pieces(0, 1, slot.Full), pieces(1, 2, 1), pieces(2, 3, 1<<63|0b110100))
	for width := 1; width <= slot.WidthMax; width++ {
		inWorld(t, func(t *testing.T, w *world) {
			w.newLayout(width, 1)
			w.store(slots)
			for shard := range slot.Shards() {
				if missing := w.pulled("new", w.copies[1:], shard, slots); missing != "" {
					t.Errorf("shard %v lacks %d slots from width %d", shard, missing.Count(), width)
				}
			}
		})
	}
}

func TestAPullCopiesItsTwin(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		nodes := w.newLayout(4, 2)
		slots := w.store(pieces(0, 4, slot.Full))
		for _, twin := range nodes[3:] {
			host := "twin of " + twin.Node
			missing := w.pulled(host, w.copies, twin.Shard, slots)
			if pieces := float64(w.traffic(host).received) / slot.PieceBytes; missing != "" || pieces > 1.02 {
				t.Errorf("shard %v has received %.2f pieces for one, and lacks %d slots", twin.Shard, pieces, missing.Count())
			}
		}
		for _, twin := range nodes[3:5] {
			twin.rot(1, 2)
			delete(twin.slots, 2)
			if missing := w.pulled("new", w.copies, twin.Shard, slots); missing != "" {
				t.Errorf("shard %v lacks %d slots of its damaged twin", twin.Shard, missing.Count())
			}
		}
	})
}

// damage spoils one slot of a layout at random. It returns the blocks that can no longer be read.
func damage(random *rand.Rand, nodes []*testNode, d slot.Data) (lost slot.Mask) {
	width, hasHead := nodes[0].Shard.Width(), false
	var bad [slot.PieceBlocks][]slot.Shard // by row
	for _, n := range nodes {
		stored := n.slots[d.Slot]
		isGone := random.IntN(6) == 0
		n.rottenHeads = random.IntN(3) == 0
		n.badSectors = slot.Mask(random.Uint64() & random.Uint64() & random.Uint64() & random.Uint64())
		hasHead = hasHead || !isGone && !n.rottenHeads
		for _, row := range stored.Rows().All() {
			isRotten := random.IntN(12) == 0
			if isRotten {
				n.rot(d.Slot, row)
			}
			if isGone || isRotten || n.badSectors.Has(row) {
				bad[row] = append(bad[row], n.Shard)
			}
		}
		if isGone {
			delete(n.slots, d.Slot)
		}
	}
	if !hasHead {
		return d.Mask
	}
	for row, shards := range bad {
		for _, s := range shards {
			if len(shards) > len(nodes)-width && !s.IsParity() {
				lost |= 1 << s.Block(row)
			}
		}
	}
	return lost
}

// dfs fsck punches what Probe calls lost, so that must be exactly what no decode can supply.
func TestRandomDamageLosesOnlyWhatCannotBeDecoded(t *testing.T) {
	coder := stripe.NewCoder()
	for width := 2; width <= slot.WidthMax; width++ {
		for spare := 1; spare <= slot.ParityMax; spare++ {
			inWorld(t, func(t *testing.T, w *world) {
				nodes, c := w.newLayout(width, spare), w.client("client")
				for seed := range uint64(50) {
					random := rand.New(rand.NewPCG(seed, 0))
					d := pieces(0, 1, slot.Mask(random.Uint64()&(0xf<<60|0xffff)|1))[0]
					from := slices.Clone(w.copies)
					for i, n := range nodes {
						n.slots[0] = shardOf(coder, d, n.Shard)
						from[i].Incomplete = random.IntN(4) == 0
					}
					lost, wanted := damage(random, nodes, d), d.Info
					wanted.Mask &= slot.Mask(random.Uint64() | 1)
					if got, err := c.Probe(t.Context(), from, wanted); got != lost&wanted.Mask || err != nil {
						t.Fatalf("%d+%d, seed %d: lost %b, want %b: %v", width, spare, seed, got, lost&wanted.Mask, err)
					}
					must(t, readBack(t.Context(), c, pieces(0, 1, wanted.Mask&^lost)))
				}
			})
		}
	}
}
