package blockrpc

import (
	"context"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/net/answers"
	"dfs/internal/wire/blockpb"
	"dfs/wal"
)

// blockStoreDesc describes the service with a Read whose answers take memory that is lent.
func blockStoreDesc() *grpc.ServiceDesc {
	return answers.Answering(blockpb.BlockStore_ServiceDesc, "Read", (*blockServer).read)
}

// read answers from this node's device.
func (b *blockServer) read(ctx context.Context, in *blockpb.ReadRequest) (*answers.Lent, error) {
	spans, err := spansOf(in.Spans)
	if err != nil {
		return nil, err
	}
	local, err := b.readerAt(ctx, in.View, in.MinIndex, in.WaitMillis)
	if err != nil {
		return nil, err
	}
	loan, err := b.s.answers.Take(ctx, bytesOf(spans))
	if err != nil {
		return nil, err
	}
	results, index, err := local.ReadLocal(ctx, spans, in.MinIndex)
	if err != nil {
		loan.GiveBack()
		return nil, err
	}
	out := &blockpb.ReadResponse{Index: index, Data: make([][]byte, len(results)), Present: make([][]byte, len(results))}
	out.Instance = b.s.opts.ReadConns.Instance()
	for i, r := range results {
		out.Data[i], out.Present[i] = r.Data, r.Present
	}
	return &answers.Lent{Message: out, Loan: loan}, nil
}

func bytesOf(spans []blockstore.ReadSpan) (n int64) {
	for _, s := range spans {
		n += int64(s.Count) * wal.BlockSize
	}
	return n
}
