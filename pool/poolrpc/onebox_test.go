package poolrpc

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
	"dfs/pool/slot"
	"dfs/pool/stripe"
)

// oneBox is the Disks of a node with several disks. Each testNode is one of them.
type oneBox struct{ *testNode }

func (b oneBox) disk(id slot.DiskID) *testNode { return b.w.nodes[id-1] }

func (b oneBox) Write(ctx context.Context, id slot.DiskID, s *Slot) error {
	return b.disk(id).Write(ctx, id, s)
}

func (b oneBox) WriteRun(ctx context.Context, id slot.DiskID, run *Run) error {
	return b.disk(id).WriteRun(ctx, id, run)
}

func (b oneBox) Sync(ctx context.Context, id slot.DiskID, part slot.Part, slots slot.Set) error {
	return b.disk(id).Sync(ctx, id, part, slots)
}

func (b oneBox) Read(ctx context.Context, id slot.DiskID, s *Slot, background bool) error {
	return b.disk(id).Read(ctx, id, s, background)
}

func (b oneBox) ReadRun(ctx context.Context, id slot.DiskID, run *Run) (bool, error) {
	return b.disk(id).ReadRun(ctx, id, run)
}

func (b oneBox) ReadRows(ctx context.Context, id slot.DiskID, s *Slot, want slot.Mask, background bool) (Supply, error) {
	return b.disk(id).ReadRows(ctx, id, s, want, background)
}

// onOneBox runs f for three copies and for 3+1. All disks are on one node, and only they take time.
func onOneBox(t *testing.T, name string, f func(t *testing.T, w *world, disks []*testNode)) {
	for width, spare := range map[int]int{1: 2, 3: 1} {
		t.Run(fmt.Sprintf("%s %d+%d", name, width, spare), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				disks := w.newLayout(width, spare)
				disks[0].server.Handle(oneBox{disks[0]})
				w.rate = 1e12
				w.packetBytes = slot.PieceBytes
				for i := range w.copies {
					w.copies[i].Node, w.copies[i].Address = disks[0].Node, disks[0].Address
				}
				f(t, w, disks)
			})
		})
	}
}

func TestTheDisksOfOneBoxWorkInParallel(t *testing.T) {
	const count, slotTakes = 24, 10 * time.Millisecond
	slots := pieces(0, count, slot.Full)
	onOneBox(t, "layout", func(t *testing.T, w *world, disks []*testNode) {
		ctx, cancel := context.WithTimeout(t.Context(), count*slotTakes*3/2)
		defer cancel()
		for _, d := range disks {
			d.delay("Write", slotTakes, nil)
		}
		c, g := w.writer("client")
		must(t, c.Put(ctx, g, slots))
		for _, d := range disks {
			if d.synced.Count() != count || d.syncs != 1 {
				t.Errorf("disk %v has synced %d slots in %d calls", d.Disk, d.synced.Count(), d.syncs)
			}
			d.delay("Read", slotTakes, nil)
		}
		ctx, cancel = context.WithTimeout(t.Context(), batchSlots*slotTakes*3/2)
		defer cancel()
		must(t, readBack(ctx, c, slots[:3*batchSlots]))
		for _, d := range disks[:3] {
			if d.reads == 0 {
				t.Errorf("disk %v was not read", d.Disk)
			}
		}
	})
}

// diskFaults make one method of a disk fail.
var diskFaults = map[string]func(d *testNode, method string){
	"hanging": func(d *testNode, method string) { d.delay(method, time.Hour, nil) },
	"gone":    func(d *testNode, method string) { d.delay(method, time.Second/10, errors.Of(errors.KindUnavailable)) },
}

// The Puts share a pipe, and each stripe has the guilty disk at another position.
func TestPutsBlameOnlyTheGuiltyDiskOfOneBox(t *testing.T) {
	slots := pieces(0, 4, 0b111)
	for name, fault := range diskFaults {
		for guilty := range 3 {
			onOneBox(t, fmt.Sprint(name, guilty), func(t *testing.T, w *world, disks []*testNode) {
				fault(disks[guilty], "Sync")
				c, g := w.writer("client")
				ctx, cancel := context.WithTimeout(t.Context(), putPatience*5/4)
				defer cancel()
				var results []<-chan error
				for i := range slots {
					results = append(results, startPut(ctx, c, g, slots[i:i+1]))
				}
				for i, result := range results {
					// After KindUnavailable, a released writer blames the disk at the same position of each later Put.
					if err := <-result; blame(0, err).Disk != disks[guilty].Disk || errors.Is(err, errors.KindUnavailable) {
						t.Errorf("Put %d: %v", i, err)
					}
				}
			})
		}
	}
}

func TestReadsAndPullsGoAroundOneDiskOfOneBox(t *testing.T) {
	slots := pieces(0, 3*batchSlots, 0b1111)
	for name, fault := range diskFaults {
		onOneBox(t, name, func(t *testing.T, w *world, disks []*testNode) {
			w.store(slots)
			guilty := disks[1]
			fault(guilty, "Read")
			c := w.client("client")
			must(t, readBack(t.Context(), c, slots))
			puller := w.client(disks[0].Node)
			part := slot.Part{Segment: testSegment, Shard: guilty.Shard}
			missing, err := puller.Pull(t.Context(), w.copies, part, slot.Range(0, len(slots)), func(s *Slot) error {
				if !sameShard(s, shardOf(stripe.NewCoder(), slots[s.Slot], guilty.Shard)) {
					t.Errorf("slot %d is wrong", s.Slot)
				}
				return nil
			})
			if err != nil || missing != "" {
				t.Errorf("the pull lacks %d slots: %v", missing.Count(), err)
			}
			for _, reader := range []*Client{c, puller} {
				if suspects := reader.suspects.list(); !slices.Equal(suspects, []slot.DiskID{guilty.Disk}) {
					t.Errorf("%s suspects %v", reader.LocalNode, suspects)
				}
			}
		})
	}
}

func TestASpreadReadOfOneBoxNeedsNoDial(t *testing.T) {
	onOneBox(t, "layout", func(t *testing.T, w *world, disks []*testNode) {
		head := w.store(pieces(0, 1, slot.Run(0, 32)))
		c := w.client("far")
		c.peers.way = progress.FixedLink{Distance: 20 * time.Millisecond}
		c.peers.openAhead(t.Context(), c.peers.at(disks[0].Address), keptConns)
		time.Sleep(time.Second) // virtual, for the dials
		must(t, readBack(t.Context(), c, head))
		if requests := disks[0].reads + disks[1].reads + disks[2].reads; requests != keptConns {
			t.Errorf("%d requests on %d connections", requests, keptConns)
		}
	})
}
