package filerpc

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/base/lineage"
	"dfs/internal/client/fileconn"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/filepb"
)

// Remote is the file system as a thin client has it: every call goes to the file service of a node, of
// another one when that fails. It holds no block, no lock and no cache, so nothing that it answers may be
// cached; each change is durable when it is answered. The nodes check every permission, for the
// identity that the Caller claims (see Options.Identity), with the supplementary groups of its process.
//
// What was open on a node that died is open on the next: a file that lost its name meanwhile, if somebody has it open in
// time. A descriptor with a file lock fails then (EIO), because the lock is lost.
type Remote struct {
	conn *fileconn.Conn
	view blockstore.View

	mu     sync.Mutex
	last   fs.Handle
	table  map[fs.Handle]*remoteFile
	locked map[fs.Handle]*remoteFile // through which a kernel's caller has got a file lock
}

var _ fs.FileSystem = (*Remote)(nil)

// Dial connects to the file service of one of the nodes at addrs ("host:port"). wait bounds the search for a node that
// answers, now and whenever one fails; not above 0: for ever. With a nil dial the connections are plain.
// KindUnavailable if no node answers, KindForeign if they are of several clusters.
func Dial(ctx context.Context, addrs []string, wait time.Duration, dial cluster.Dialer, opt fileconn.Options) (*Remote, error) {
	r := &Remote{table: map[fs.Handle]*remoteFile{}, locked: map[fs.Handle]*remoteFile{}}
	opt.BeforeChange = r.checkLocks
	conn, err := fileconn.DialWith(ctx, addrs, wait, dial, opt)
	if err != nil {
		return nil, err
	}
	r.conn = conn
	return r, nil
}

// Close gives the connection up. There is nothing to flush, so it does not fail.
func (r *Remote) Close(context.Context) error {
	r.conn.Close()
	return nil
}

// caller is the identity that the nodes are told.
func (r *Remote) caller(c *fs.Caller) *filepb.Caller {
	if c == nil {
		return &filepb.Caller{View: uint64(r.view)}
	}
	groups := c.Groups
	if groups == nil && c.Task != nil {
		groups = c.Task.Groups()
	}
	return &filepb.Caller{Uid: c.UID, Gid: c.GID, Groups: groups, Umask: c.Umask, View: uint64(r.view)}
}

// rpc is a method of filepb.FilesClient.
type rpc[Q, R any] func(filepb.FilesClient, context.Context, Q, ...grpc.CallOption) (R, error)

// runner is the Query, Call or Change method of a fileconn.Conn.
type runner func(ctx context.Context, what string, f func(context.Context, *fileconn.Attachment) error) error

// fetch sends a request through run, and returns the reply.
func fetch[Q, R any](ctx context.Context, run runner, what string, call rpc[Q, R], req Q) (reply R, err error) {
	err = run(ctx, what, func(ctx context.Context, a *fileconn.Attachment) (err error) {
		reply, err = call(a.Files, ctx, req)
		return err
	})
	return reply, err
}

// send is fetch for a request whose reply is empty.
func send[Q any](ctx context.Context, run runner, what string, call rpc[Q, *filepb.Empty], req Q) error {
	_, err := fetch(ctx, run, what, call, req)
	return err
}

// entryOf is an answer that names an inode. Nothing of it may be cached.
func entryOf(r *filepb.EntryResponse) fs.Entry { return fs.Entry{Attr: attrFromWire(r.GetAttr())} }

// changed is entryOf of the answer to a change.
func changed(r *filepb.EntryResponse, err error) (fs.Entry, error) {
	if err == nil && r.GetAttr() == nil {
		err = errGone()
	}
	return entryOf(r), err
}

// keep gives an open file a handle.
func (r *Remote) keep(ctx context.Context, o *fileconn.Open) fs.Handle {
	f := &remoteFile{Open: o}
	if request := lineage.RequestOf(ctx); request != nil {
		f.opener = request.Thread
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last++
	f.id = r.last
	r.table[r.last] = f
	return r.last
}

// open finds an open file. KindBadHandle.
func (r *Remote) open(h fs.Handle) (*fileconn.Open, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.table[h]
	if o == nil {
		return nil, errors.Of(errors.KindBadHandle)
	}
	return o.Open, nil
}

// through runs a call on an open file, which changes nothing.
func (r *Remote) through(ctx context.Context, h fs.Handle, what string, op func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error) error {
	o, err := r.open(h)
	if err != nil {
		return err
	}
	return o.Call(ctx, what, op)
}

// changeThrough runs a call on an open file, which changes something.
func (r *Remote) changeThrough(ctx context.Context, h fs.Handle, what string, op func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) error) error {
	o, err := r.open(h)
	if err != nil {
		return err
	}
	return o.Change(ctx, what, op)
}

// StatFS implements fs.FileSystem.
func (r *Remote) StatFS(ctx context.Context) (fs.StatFS, error) {
	st, err := fetch(ctx, r.conn.Query, "statfs", filepb.FilesClient.StatFS, &filepb.Empty{})
	return statFSFromWire(st), err
}

// SyncAll implements fs.FileSystem.
func (r *Remote) SyncAll(ctx context.Context) error {
	if !r.conn.Attached() {
		return nil // every change that was answered is durable, so no node has to be found
	}
	return send(ctx, r.conn.Call, "sync", filepb.FilesClient.SyncAll, &filepb.Empty{})
}

// LeaseLeft implements fs.FileSystem: a thin client has no lease.
func (r *Remote) LeaseLeft() time.Duration { return 0 }

// Forgotten implements fs.FileSystem: the nodes keep nothing for a thin client's kernel but what is open.
func (r *Remote) Forgotten(fs.Ino) {}
