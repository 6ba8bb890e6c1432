package lineage

import "context"

// Request is a kernel's request to a file system, which a thread waits for.
type Request interface {
	// Thread returns the id of that thread, at no cost.
	Thread() uint32
	// Process reads /proc at its first call.
	Process() *Process
	// AwaitCloses returns once the file system has heard of each close(2) of the inode that has preceded the request.
	AwaitCloses(ino uint64)
}

// RequestKey is the context key of a Request.
type RequestKey struct{}

// RequestOf returns nil unless ctx belongs to a kernel's request.
func RequestOf(ctx context.Context) Request {
	r, _ := ctx.Value(RequestKey{}).(Request)
	return r
}
