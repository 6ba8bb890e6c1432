package answers

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"dfs/internal/wire/filepb"
)

const (
	// EntriesMax bounds the directory entries of one reply.
	EntriesMax = 4096
	// entryBytesMax covers a directory entry with the longest name and its attributes.
	entryBytesMax = 400
	// valueBytesMax covers an extended attribute, their names, a link's target, or the list of snapshots.
	valueBytesMax = 64 << 10
)

// listingBytes returns the largest reply to a request. It is 0 for small replies, and for Read, which takes its own loan.
func listingBytes(method string, request any) int64 {
	switch method {
	case filepb.Files_ReadDir_FullMethodName:
		if most := request.(*filepb.ReadDirRequest).GetMax(); most > 0 && most < EntriesMax {
			return int64(most) * entryBytesMax
		}
		return EntriesMax * entryBytesMax
	case filepb.Files_GetXattr_FullMethodName, filepb.Files_ListXattr_FullMethodName,
		filepb.Files_Readlink_FullMethodName, filepb.Files_ListSnapshots_FullMethodName:
		return valueBytesMax
	}
	return 0
}

// lendListing is the interceptor that counts a large reply until the client has taken it.
func (a *admission) lendListing(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	bytes := listingBytes(info.FullMethod, request)
	if bytes == 0 {
		return handle(ctx, request)
	}
	loan, err := a.listings.Take(ctx, bytes)
	if err != nil {
		return nil, err
	}
	var message encoded
	reply, err := handle(ctx, request)
	if err == nil {
		message, err = proto.Marshal(reply.(proto.Message))
	}
	if err != nil {
		loan.GiveBack()
		return nil, err
	}
	return &Lent{Message: message, Loan: loan}, nil
}

// encoded is a message in its wire form.
type encoded []byte

// MarshalBuffers implements codec.BufferMarshaler.
func (e encoded) MarshalBuffers() mem.BufferSlice { return mem.BufferSlice{mem.SliceBuffer(e)} }
