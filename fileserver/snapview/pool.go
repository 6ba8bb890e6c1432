// Package snapview serves snapshots as read-only file systems.
//
// # Contract
//
// A view is an ordinary fs.Server on a reader that is bound to one snapshot. The server has no session, takes no cluster
// lock, and never writes. At most serversMax of them exist at a time, each with an equal part of the cache budget.
// The least recently used idle server makes room for a new one, and open files survive that.
//
// Once a snapshot is removed, calls on its view fail with KindStale. Cached data may be served for up to recheckAfter.
// A kernel may serve an open file for another 100 ms.
//
// # Rights
//
// The permissions that the snapshot has stored apply. A user other than root must also pass in the live file system, so
// that a right that is taken away there is gone here too:
//
//   - A file's owner passes, unless the name still leads to that inode, and it has another owner by now.
//   - Others pass if the file's directory, under any path, still has the name, and they may read that file now. It must be
//     the same inode, or else have the old owner and type, and lie where they cannot have put it.
//   - A listing leaves out the files that do not pass. It also leaves out the directories that the user cannot reach now,
//     unless they hold something of the user's. A directory that the user may no longer list shows only that.
//   - A listing that leaves something out has one placeholder, which package withheld defines.
//
// Lookups and opens are checked, so an open file stays readable.
package snapview

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool"
)

const (
	// serversMax is the number of snapshots that have a file server, and so a cache, at one time.
	serversMax = 8
	// inodesCached is the number of decoded inodes that each of those servers keeps.
	inodesCached = 2048
	// readAheadBytesMax bounds the read-ahead of one sequential reader.
	readAheadBytesMax = 4 << 20
)

// Source is the part of blockstore.SnapshotReader that a Pool needs.
type Source interface {
	Snapshots(ctx context.Context) ([]blockstore.Snapshot, error)
	At(v blockstore.View) blockstore.Reader
}

// Options configures a Pool.
type Options struct {
	Live       *fs.Server                           // has the present rights; nil for backups, which have no present
	CacheBytes int64                                // for the blocks of all views together
	QuorumWait time.Duration                        // as in fs.Options
	Slots      func(blockstore.Session) pool.Client // fs.Options.Pool; only reads are made
	Failed     selfcheck.Reporter
	Logger     *slog.Logger
}

// Pool holds the file servers of the snapshots that are being read. It is safe for concurrent use.
type Pool struct {
	source  Source
	live    *fs.Server
	options fs.Options // of each server
	list    listing

	removedDirs removedDirs

	mu      sync.Mutex
	servers []*server     // the most recently used is last
	idle    chan struct{} // closed and replaced when a server loses its last user
	opens   map[fs.Handle]openFile
	last    fs.Handle
	closed  bool
}

// server is the file server of one snapshot.
type server struct {
	view  blockstore.View
	start chan struct{} // a mutex for starting files, which a waiter can give up
	files *fs.Server    // nil until it has started

	// The remaining fields are guarded by Pool.mu.
	users   int
	handles map[fs.Handle]fs.Handle // the Pool's handles that are open in files
}

// NewPool returns a Pool that has started nothing yet.
func NewPool(source Source, o Options) *Pool {
	cacheBytes := max(o.CacheBytes/serversMax, 1)
	wait := cmp.Or(o.QuorumWait, time.Minute)
	return &Pool{
		source: source, live: o.Live, idle: make(chan struct{}), opens: map[fs.Handle]openFile{},
		list: listing{source: source, wait: wait, turn: make(chan struct{}, 1)},
		options: fs.Options{
			CacheBytes: cacheBytes, CacheInodes: inodesCached, ReadAheadBytes: int(min(cacheBytes/2+1, readAheadBytesMax)),
			QuorumWait: wait, OrphanInterval: -1, NoAtime: true, Pool: o.Slots, Logger: o.Logger, Failed: o.Failed,
		},
	}
}

// Snapshots lists the snapshots, oldest first. The list reflects every creation and removal that returned before the call.
func (p *Pool) Snapshots(ctx context.Context) ([]blockstore.Snapshot, error) {
	return p.list.since(ctx, time.Now())
}

// At returns the file system of a snapshot. Handles are valid in every result of At for that snapshot.
func (p *Pool) At(v blockstore.View) fs.FileSystem { return view{pool: p, id: v} }

// Close frees the caches. Later calls fail.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for p.evictLocked() {
	}
}

// use calls f with the running server of a snapshot.
func (p *Pool) use(ctx context.Context, v blockstore.View, f func(*server) error) error {
	if err := p.list.check(ctx, v); err != nil {
		return err
	}
	s, err := p.acquire(ctx, v)
	if err != nil {
		return err
	}
	defer p.release(s)
	if err := p.start(ctx, s); err != nil {
		return err
	}
	if err = f(s); errors.Is(err, errors.KindIO) && p.removed(ctx, v) { // its slots in the pool may be free already
		return errors.New(errors.KindStale, "the snapshot was removed")
	}
	return err
}

// removed reports whether the leader confirms, without a long wait, that a snapshot is gone.
func (p *Pool) removed(ctx context.Context, v blockstore.View) bool {
	ctx, cancel := context.WithTimeout(ctx, recheckAfter)
	defer cancel()
	list, err := p.Snapshots(ctx)
	return err == nil && !slices.ContainsFunc(list, func(s blockstore.Snapshot) bool { return s.View == v })
}

// acquire returns the server of v with one more user. It waits while all servers are busy with other snapshots.
func (p *Pool) acquire(ctx context.Context, v blockstore.View) (*server, error) {
	for {
		p.mu.Lock()
		s, idle, closed := p.acquireLocked(v), p.idle, p.closed
		p.mu.Unlock()
		switch {
		case s != nil:
			return s, nil
		case closed:
			return nil, errors.New(errors.KindUnavailable, "the file server is closed")
		}
		select {
		case <-idle:
		case <-ctx.Done():
			return nil, errors.New(errors.KindOf(ctx.Err()), "waiting for readers of other snapshots: %w", ctx.Err())
		}
	}
}

func (p *Pool) acquireLocked(v blockstore.View) *server {
	var s *server
	switch i := slices.IndexFunc(p.servers, func(s *server) bool { return s.view == v }); {
	case p.closed:
		return nil
	case i >= 0:
		s = p.servers[i]
		p.servers = slices.Delete(p.servers, i, i+1)
	case len(p.servers) < serversMax || p.evictLocked():
		s = &server{view: v, start: make(chan struct{}, 1), handles: map[fs.Handle]fs.Handle{}}
	default:
		return nil
	}
	s.users++
	p.servers = append(p.servers, s)
	return s
}

func (p *Pool) release(s *server) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.users--; s.users > 0 {
		return
	}
	close(p.idle)
	p.idle = make(chan struct{})
	if p.closed {
		p.evictLocked()
	}
}

// evictLocked closes the least recently used idle server, and reports whether there was one.
func (p *Pool) evictLocked() bool {
	i := slices.IndexFunc(p.servers, func(s *server) bool { return s.users == 0 })
	if i < 0 {
		return false
	}
	if files := p.servers[i].files; files != nil {
		_ = files.Close(context.Background()) // it only cancels prefetches: there is nothing to flush
	}
	p.servers = slices.Delete(p.servers, i, i+1)
	return true
}

// start opens the snapshot's file system, unless another user has done so. It also replaces a session that has
// failed a check.
func (p *Pool) start(ctx context.Context, s *server) error {
	select {
	case s.start <- struct{}{}:
		defer func() { <-s.start }()
	case <-ctx.Done():
		return errors.New(errors.KindOf(ctx.Err()), "waiting for a snapshot to open: %w", ctx.Err())
	}
	if s.files != nil {
		if s.files.Live() {
			return nil
		}
		return s.files.Attach(ctx, backend(p.source.At(s.view)))
	}
	options := p.options
	options.SessionEnded = func(error) { _ = p.start(context.Background(), s) } // the next user tries again
	files, err := fs.New(options)
	if err != nil {
		return err
	}
	switch err := files.Attach(ctx, backend(p.source.At(s.view))); {
	case errors.Is(err, errors.KindReadOnly): // the server wanted to format the store
		return errors.New(errors.KindNotExist, "the snapshot is older than the file system")
	case err != nil:
		return err
	}
	s.files = files
	return nil
}
