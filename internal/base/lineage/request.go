package lineage

import "context"

// Mount receives a kernel's requests.
type Mount interface {
	// ProcessOf is Table.Of.
	ProcessOf(thread, uid uint32) *Process
	// AwaitCloses returns once the file system has heard of each earlier close(2) of the inode, or ctx has ended.
	AwaitCloses(ctx context.Context, ino uint64)
}

// Request says where a kernel's request comes from. One goroutine uses it at a time.
type Request struct {
	Mount       Mount
	Thread, UID uint32
	process     *Process
}

// Process reads /proc at its first call.
func (r *Request) Process() *Process {
	if r.process == nil {
		r.process = r.Mount.ProcessOf(r.Thread, r.UID)
	}
	return r.process
}

// SetProcess replaces the result of Process.
func (r *Request) SetProcess(p *Process) { r.process = p }

// RequestKey is the context key of a *Request.
type RequestKey struct{}

// ThreadOf returns the thread of the request that ctx belongs to, or 0 if that is unknown.
func ThreadOf(ctx context.Context) uint32 {
	if r := RequestOf(ctx); r != nil {
		return r.Thread
	}
	return 0
}

// RequestOf returns nil unless ctx belongs to a kernel's request.
func RequestOf(ctx context.Context) *Request {
	r, _ := ctx.Value(RequestKey{}).(*Request)
	return r
}
