package replsync

import (
	"context"

	"dfs/blockstore"
	"dfs/blockstore/internal/reuse"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// The local blocks of a chunk stay in memory while the chunk is fetched.
const (
	largeStackBytes = 8 << 20  // only one chunk at a time may have more
	stackBytesMax   = 64 << 20 // further layers are not reused; it takes 64 snapshots that each rewrote the whole chunk
)

// stackFetcher fetches the chunks of one step, each in the goroutine that calls fetch.
type stackFetcher struct {
	pull  *pull
	out   chan<- fetched
	large chan struct{} // holds a token while a chunk has more than largeStackBytes in memory
}

// fetch sends the layers of a chunk to out, or an error.
func (f *stackFetcher) fetch(ctx context.Context, id blockstore.ChunkID) {
	local := localStack{copier: f.pull.copier, id: id, blocks: reuse.NewBlocks()}
	local.readUpTo(largeStackBytes)
	if !local.done {
		select {
		case f.large <- struct{}{}:
			defer func() { <-f.large }()
		case <-ctx.Done():
			return
		}
		local.readUpTo(stackBytesMax)
	}
	if err := f.fetchLayers(ctx, id, local.blocks); err != nil {
		f.send(ctx, fetched{err: err})
	}
}

// localStack reads the layers that the device has of a chunk.
type localStack struct {
	copier *Copier
	id     blockstore.ChunkID
	blocks *reuse.Blocks
	next   int // the layer
	done   bool
}

// readUpTo stops at an error, because the source has the blocks too.
func (s *localStack) readUpTo(bytes int) {
	for ; !s.done && s.blocks.Bytes() < bytes; s.next++ {
		more, err := s.copier.dev.CollectLayer(s.id, s.next, s.blocks.Add)
		if err != nil {
			s.copier.log.Warn("cannot read local blocks; fetching them instead", "vdisk", s.id.VDisk, "chunk", s.id.Chunk,
				"err", err)
		}
		s.done = err != nil || !more
	}
}

// fetchLayers starts again if the source deletes the snapshot at which the next layer begins.
func (f *stackFetcher) fetchLayers(ctx context.Context, id blockstore.ChunkID, local *reuse.Blocks) error {
	for from := blockstore.View(0); ; {
		reply, err := f.request(ctx, id, from, local.Digests())
		if from != 0 && errors.Is(err, errors.KindStale) {
			from = 0
			continue
		}
		if err != nil {
			return err
		}
		for _, reduced := range reply {
			l, err := local.Rebuild(reduced)
			if err == nil {
				err = f.accept(&l, id, from)
			}
			if err != nil {
				return err
			}
			if !f.send(ctx, fetched{PeerLayer: l}) || l.Next == 0 {
				return nil
			}
			from = l.Next
		}
	}
}

// request asks the source for the next layers, and counts the bytes that travel.
func (f *stackFetcher) request(ctx context.Context, id blockstore.ChunkID, from blockstore.View,
	have reuse.Digests) ([]reuse.Layer, error) {
	c := f.pull
	ctx, cancel := progress.WithTimeout(ctx, pullTimeout)
	defer cancel()
	reply, err := c.copier.sources.fetcher.FetchLayers(ctx, c.source,
		LayerRequest{Chunk: id, From: from, MinApplied: c.goal.index, WithLost: c.takeLost}, have)
	if err != nil {
		return nil, err
	}
	bytes := len(have.List)
	for i := range reply {
		bytes += len(reply[i].Data)
	}
	c.copier.update(func(p *Progress) { p.Bytes += uint64(bytes) })
	return reply, nil
}

// accept checks that l is the layer that was asked for, and gives an empty one its bitmap.
func (f *stackFetcher) accept(l *PeerLayer, id blockstore.ChunkID, from blockstore.View) error {
	switch {
	case l.ChunkID != id || l.From != from || l.Next != 0 && l.Next <= from:
		return errors.New(errors.KindCorrupt, "asked for chunk %v from snapshot %d, got %v from %d", id, from, l.ChunkID, l.From)
	case len(l.Lost) > 0:
		f.pull.copier.log.Error("blocks are copied as damaged: no replica gave a good copy", "vdisk", id.VDisk, "chunk",
			id.Chunk, "source", f.pull.source)
	case len(l.Data) == 0:
		l.Present = emptyChunk(id).Present
	}
	return nil
}

// send returns false if ctx has ended.
func (f *stackFetcher) send(ctx context.Context, result fetched) bool {
	select {
	case f.out <- result:
		return true
	case <-ctx.Done():
		return false
	}
}
