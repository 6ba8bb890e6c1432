package blockrpc

import (
	"context"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/packed"
	"dfs/internal/base/errors"
	"dfs/internal/base/progress"
)

// packedReply is a checked reply to a packed read.
type packedReply struct {
	blocks []packed.Block
	index  uint64
}

// ReadPacked implements blockstore.Reader. It uses gRPC, where many reads share an open connection.
func (c viewReader) ReadPacked(ctx context.Context, spans []blockstore.ReadSpan,
	minIndex uint64) ([]packed.Block, uint64, error) {
	r := c.request(spans, minIndex)
	via := c.beginRead(r.Blocks(), r.MinIndex)
	defer c.endRead(via)
	if progress.IsFar(c.cluster.Link()) {
		via = route{} // each further connection would go through TCP's slow start
	}
	ask := func(ctx context.Context, cc *grpc.ClientConn, waitMillis uint32) (packedReply, error) {
		request := requestToWire(r, waitMillis)
		request.Packed = true
		reply, err := c.readFrom(ctx, cc, request)
		if err != nil {
			return packedReply{}, err
		}
		if reply.Index < r.MinIndex {
			return packedReply{}, errors.New(errors.KindCorrupt, "a read at index %d was served at %d", r.MinIndex, reply.Index)
		}
		blocks, err := packed.Split(reply.Packed, r.Blocks())
		return packedReply{blocks, reply.Index}, err
	}
	reply, err := anyReplica(ctx, c.caller, "reading blocks", r.MinIndex, via, ask)
	return reply.blocks, reply.index, err
}
