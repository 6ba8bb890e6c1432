package blockrpc

import (
	"context"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/blockstore/packed"
	"dfs/internal/net/answers"
	"dfs/internal/net/readconn"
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
	read := readWhole
	if in.Packed {
		read = readPacked
	}
	out, err := read(ctx, local, readconn.Request{Spans: spans, MinIndex: in.MinIndex})
	if err != nil {
		loan.GiveBack()
		return nil, err
	}
	out.Instance = b.s.opts.ReadConns.Instance()
	return &answers.Lent{Message: out, Loan: loan}, nil
}

func readWhole(ctx context.Context, local blockstore.LocalReader, r readconn.Request) (*blockpb.ReadResponse, error) {
	results, index, err := local.ReadLocal(ctx, r.Spans, r.MinIndex)
	out := &blockpb.ReadResponse{Index: index, Data: make([][]byte, len(results)), Present: make([][]byte, len(results))}
	for i, result := range results {
		out.Data[i], out.Present[i] = result.Data, result.Present
	}
	return out, err
}

func readPacked(ctx context.Context, local blockstore.LocalReader, r readconn.Request) (*blockpb.ReadResponse, error) {
	results, release := r.BorrowResults()
	defer release()
	index, err := local.ReadLocalInto(ctx, r.Spans, r.MinIndex, results)
	if err != nil {
		return nil, err
	}
	return &blockpb.ReadResponse{Index: index, Packed: packed.Results(results)}, nil
}

// readInto is the readconn.ReadFunc of this node.
func (b *blockServer) readInto(ctx context.Context, r readconn.Request, results []blockstore.ReadResult) (uint64, error) {
	local, err := b.readerAt(ctx, uint64(r.View), r.MinIndex, 0)
	if err != nil {
		return 0, err
	}
	return local.ReadLocalInto(ctx, r.Spans, r.MinIndex, results)
}

func bytesOf(spans []blockstore.ReadSpan) (n int64) {
	for _, s := range spans {
		n += int64(s.Count) * wal.BlockSize
	}
	return n
}
