package raftstore

import (
	"bytes"
	"context"
	"testing"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// releasedPeers fetches as a node of the first release does: whole chunks and blocks of the live view.
type releasedPeers struct {
	PeerFetcher
	mem *memFetcher
}

func (f releasedPeers) FetchChunks(ctx context.Context, addr string, after *blockstore.ChunkID,
	max int) ([]blockstore.ChunkInfo, uint64, error) {
	n, err := f.mem.to(addr, "chunks")
	if err != nil {
		return nil, 0, err
	}
	return n.ServeChunks(ctx, after, max)
}

func (f releasedPeers) FetchWithLost(ctx context.Context, addr string, id blockstore.ChunkID,
	min uint64) (blockstore.ChunkData, uint64, error) {
	n, err := f.mem.to(addr, "chunk")
	if err != nil {
		return blockstore.ChunkData{}, 0, err
	}
	return n.ServeWithLost(ctx, id, min)
}

func (f releasedPeers) FetchBlock(ctx context.Context, addr string, a wal.Addr, min uint64) (PeerBlock, error) {
	n, err := f.mem.to(addr, "block")
	if err != nil {
		return PeerBlock{}, err
	}
	return n.ServeBlock(ctx, a, min)
}

func (f releasedPeers) FetchSuspect(ctx context.Context, addr string, a wal.Addr, min uint64) (PeerBlock, error) {
	n, err := f.mem.to(addr, "suspect")
	if err != nil {
		return PeerBlock{}, err
	}
	return n.ServeSuspect(ctx, a, min)
}

// releasedDevice has the methods of blockstore.Device alone.
type releasedDevice struct{ blockstore.Device }

func withReleasedParts(o *Options) {
	o.Peers, o.Device = releasedPeers{o.Peers, o.Peers.(*memFetcher)}, releasedDevice{o.Device}
}

// TestReleasedPartsCopyAndRepair: the copy also passes a block of which no replica has a good copy.
func TestReleasedPartsCopyAndRepair(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.adapted = true
		w, behind := c.behindRotten(3)
		source := c.leader()
		c.stop(c.follower().id)
		n := c.startWith(behind, withReleasedParts)
		c.caughtUp(w.last)
		if p := n.CatchUp(); p.ChunksPulled == 0 {
			t.Fatalf("nothing was copied: %+v", p)
		}
		c.checkpoint(n)
		c.rot(n.id, 0, 'A')
		n.check(t, w.last, 7, 0, 2, 'A')
		if r := n.Status().Repairs; r.Repaired == 0 {
			t.Errorf("nothing was repaired: %+v", r)
		}

		ctx, addr, lost := t.Context(), addrOf(source.id), wal.Addr{VDisk: 7, Block: 3}
		suspect := VersionRequest{Block: lost, Suspect: true}
		if b, err := n.fetcher.FetchVersion(ctx, addr, suspect); err != nil || !b.Unproven {
			t.Errorf("a damaged block: unproven %v, %v", b.Unproven, err)
		}
		l, err := n.ServeLayer(ctx, LayerRequest{Chunk: blockstore.ChunkOf(lost), WithLost: true})
		if err != nil || !bytes.Equal(l.Lost, []byte{1 << 3, 0}) || len(l.Data) != 3*wal.BlockSize {
			t.Errorf("the copy serves %d bytes, and has lost %v: %v", len(l.Data), l.Lost, err)
		}
	})
}

func TestReleasedPartsRefuseWhatTheyLack(t *testing.T) {
	dev, peers := completeDevice(releasedDevice{}), completeFetcher(struct{ PeerFetcher }{})
	for what, err := range map[string]error{
		"a snapshot":         dev.SetSnapshots(5, []blockstore.View{5}),
		"a lower layer":      dev.PutLayer(blockstore.Layer{Next: 5}),
		"changes":            third(dev.Changes(0, 5, nil, 1)),
		"a snapshot's block": second(peers.FetchVersion(t.Context(), "a:1", VersionRequest{View: 5})),
		"a suspect block":    second(peers.FetchVersion(t.Context(), "a:1", VersionRequest{Suspect: true})),
	} {
		if !errors.Is(err, errors.KindNotSupported) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// unlayeredDevice has every ability but snapshots.
type unlayeredDevice struct {
	blockstore.Device
	prefetched bool
}

func (d *unlayeredDevice) Prefetch(wal.Span)                         { d.prefetched = true }
func (*unlayeredDevice) Incomplete() bool                            { return true }
func (*unlayeredDevice) Suspects(int) ([]blockstore.BadBlock, error) { return nil, errOdd }

// onlyLayersDevice has no ability but snapshots.
type onlyLayersDevice struct{ layeredDevice }

func (onlyLayersDevice) Reclaim() (bool, error) { return false, errOdd }

func TestAdaptedDeviceKeepsItsAbilities(t *testing.T) {
	original := new(unlayeredDevice)
	dev := completeDevice(original)
	dev.Prefetch(wal.Span{})
	if _, err := dev.Suspects(1); err != errOdd || !dev.Incomplete() || !original.prefetched {
		t.Errorf("suspects: %v, incomplete: %v, prefetched: %v", err, dev.Incomplete(), original.prefetched)
	}
	if _, err := completeDevice(onlyLayersDevice{}).Reclaim(); err != errOdd {
		t.Errorf("Reclaim did not reach the device: %v", err)
	}
}
