package blockrpc

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/net/readconn"
	"dfs/wal"
)

// ReadInto implements blockstore.Reader.
func (c viewReader) ReadInto(ctx context.Context, spans []blockstore.ReadSpan, minIndex uint64, blocks [][]byte) error {
	r := c.request(spans, minIndex)
	if err := checkBuffers(r, blocks); err != nil {
		return err
	}
	via := c.beginRead(len(blocks), r.MinIndex)
	defer c.endRead(via)
	if _, ok := c.readNearest(ctx, r, via, blocks); ok {
		return nil
	}
	results, _, err := c.readAnywhere(ctx, r, via)
	if err != nil {
		return err
	}
	return blockstore.CopyBlocks(blocks, spans, results)
}

func checkBuffers(r readconn.Request, blocks [][]byte) error {
	for _, s := range r.Spans {
		if err := checkSpan(s, blockstore.ReadBlocksMax); err != nil {
			return err
		}
	}
	if n := r.Blocks(); n != len(blocks) || n == 0 || n > blockstore.ReadBlocksMax {
		return errors.New(errors.KindInvalid, "a read of %d blocks into %d buffers: both must be the same number from 1 to %d",
			n, len(blocks), blockstore.ReadBlocksMax)
	}
	for _, b := range blocks {
		if len(b) != wal.BlockSize {
			return errors.New(errors.KindInvalid, "a read of a block into a buffer of %d bytes", len(b))
		}
	}
	return nil
}

func (c viewReader) request(spans []blockstore.ReadSpan, minIndex uint64) readconn.Request {
	return readconn.Request{Spans: spans, MinIndex: max(minIndex, uint64(c.view)), View: c.view}
}

// readNearest tries r once on a read connection to the first candidate. It waits no longer than a read over gRPC waits
// before it asks a second node.
func (c *caller) readNearest(ctx context.Context, r readconn.Request, via route, data [][]byte) (readconn.Reply, bool) {
	addr := c.candidates(r.MinIndex, via)[0].Address
	if addr == "" {
		addr = c.cluster.KnownLeader()
	}
	pool := c.cluster.ReadConns(addr)
	if pool == nil || ctx.Err() != nil || c.ctx.Err() != nil {
		return readconn.Reply{}, false
	}
	start := time.Now()
	reply, err := pool.Read(ctx, r, data, c.patience())
	switch {
	case err == nil:
		c.rd.took(addr, time.Since(start))
	case errors.Is(err, errors.KindNotReached):
		c.rd.noteLag(addr, r.MinIndex)
	}
	return reply, err == nil
}
