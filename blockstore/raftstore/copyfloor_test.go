package raftstore

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// sourceAt is a replica to copy from: what it has applied, and by which entry each chunk was changed last. A chunk's blocks hold that index.
type sourceAt struct {
	replsync.Fetcher
	applied uint64
	chunks  []blockstore.ChunkInfo
	stuck   chan blockstore.ChunkID // told of a chunk that does not come; nil: all come
	lacks   blockstore.ChunkID
}

func (s *sourceAt) AppliedIndex(context.Context, string) (uint64, error) { return s.applied, nil }

func (s *sourceAt) FetchStacks(_ context.Context, _ string, after *blockstore.ChunkID, _ int) ([]blockstore.ChunkInfo, uint64, error) {
	if after != nil {
		return nil, s.applied, nil
	}
	return s.chunks, s.applied, nil
}

func (s *sourceAt) fetchLayer(ctx context.Context, _ string, q LayerRequest) (l PeerLayer, err error) {
	id := q.Chunk
	l.ChunkID, l.Applied = id, s.applied
	if s.stuck != nil && id == s.lacks {
		select {
		case s.stuck <- id:
		case <-ctx.Done():
		}
		return PeerLayer{}, errors.New(errors.KindUnavailable, "test: it does not come")
	}
	for _, info := range s.chunks {
		if info.ChunkID == id {
			present := append([]byte{1}, make([]byte, 31)...)
			l.ChunkData = blockstore.ChunkData{ChunkInfo: info, Present: present, Data: bytes.Repeat([]byte{byte(info.LastIndex)}, wal.BlockSize)}
		}
	}
	return l, nil
}

func (s *sourceAt) FetchLayers(ctx context.Context, addr string, q LayerRequest, have reuse.Digests) ([]reuse.Layer, error) {
	return serveLayers(ctx, s.fetchLayer, addr, q, have)
}

// opened gives node a, which does not run, and what ends it.
func (s *sourceAt) opened(c *cluster) (n *testNode, end func()) {
	c.t.Helper()
	n, err := c.open("a", func(o *Options) { o.Peers = s })
	if err != nil {
		c.t.Fatal(err)
	}
	return n, func() {
		n.Close()
		n.mux.Close()
		n.dev.Close()
	}
}

func copyAt(n *testNode, index uint64) error {
	if err := n.replica.Copier.Begin(&replsync.Manifest{Applied: index, State: blockstore.NewState().Encode(), Sources: []string{"s:1"}}); err != nil {
		return err
	}
	if n.replica.Copier.Wait(); n.applier.Copying() {
		return applier.ErrStopped
	}
	return nil
}

// What a copy brings may be of any index that its source had applied. It is not read before that is applied here, also if that copy was cut short,
// or its redo was not over, when another one was made, from a source that was behind.
func TestFloorOfTheCopyBefore(t *testing.T) {
	first, second := blockstore.ChunkID{VDisk: 7, Chunk: 2}, blockstore.ChunkID{VDisk: 7, Chunk: 3}
	behind := &sourceAt{applied: 80}
	for what, before := range map[string]func(c *cluster, n *testNode, src *sourceAt){
		"cut short": func(_ *cluster, n *testNode, src *sourceAt) {
			src.lacks, src.stuck = second, make(chan blockstore.ChunkID)
			done := make(chan error)
			go func() { done <- copyAt(n, 50) }()
			for range 2 { // the first chunk is put by then
				<-src.stuck
			}
			n.Close()
			<-done
			behind.chunks = []blockstore.ChunkInfo{{ChunkID: first, LastIndex: 40}}
		},
		"redone in part": func(c *cluster, n *testNode, _ *sourceAt) {
			if err := copyAt(n, 50); err != nil {
				c.t.Fatal(err)
			}
			if err := n.dev.Apply(60, &wal.Record{Ranges: []wal.Range{{Addr: wal.Addr{VDisk: 7, Block: 256}, Data: []byte{60}}}}); err != nil {
				c.t.Fatal(err)
			}
			if _, finish, err := n.dev.Checkpoint(blockstore.NewState().Encode()); err != nil || finish() != nil {
				c.t.Fatal(err)
			}
			behind.chunks = []blockstore.ChunkInfo{{ChunkID: first, LastIndex: 60}}
		},
	} {
		c := newCluster(t, "a")
		c.limit.CatchUpParallel = 1
		src := &sourceAt{applied: 45, chunks: []blockstore.ChunkInfo{{ChunkID: first, LastIndex: 40}}}
		n, end := src.opened(c)
		if err := copyAt(n, 45); err != nil {
			t.Fatal(err)
		}
		src.applied, src.chunks = 100, []blockstore.ChunkInfo{{ChunkID: first, LastIndex: 95}, {ChunkID: second, LastIndex: 95}}
		before(c, n, src)
		end()
		n, end = behind.opened(c)
		if err := copyAt(n, 70); err != nil {
			t.Fatal(err)
		}
		end()
		n, end = behind.opened(c)
		data := make([]byte, wal.BlockSize)
		if _, err := n.dev.Read(wal.Span{VDisk: 7, Block: 256, Count: 1}, data, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		n.applier.Apply(&raft.Log{Index: 80, Term: 1, Type: raft.LogNoop})
		if got := data[wal.BlockSize-1]; got > 80 && n.applier.Progress.Settled() {
			t.Errorf("%s: what is read at index 80 is of index %d", what, got)
		}
		end()
	}
}

// TestCopyEndsAHold: who has this replica held still is told that it sees another index from here on.
func TestCopyEndsAHold(t *testing.T) {
	c := newCluster(t, "a")
	n, end := (&sourceAt{applied: 50}).opened(c)
	defer end()
	if _, _, err := n.applier.Hold(t.Context(), 0, time.Hour); err != nil {
		t.Fatal(err)
	}
	if err := copyAt(n, 50); err != nil || n.Held() {
		t.Errorf("held after a copy: %v; %v", n.Held(), err)
	}
}
