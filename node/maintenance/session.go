// Package maintenance has what commands such as restore, fsck and backup need of a cluster beyond a mount's calls: a
// session of their own, a lock against each other, and the removal of their temporary snapshots.
package maintenance

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"dfs/blockstore/blockrpc"
	"dfs/internal/base/errors"
	"dfs/internal/net/cluster"
	"dfs/lockserver"
	"dfs/lockserver/lockrpc"
	"dfs/wal"
)

const (
	openWait  = 30 * time.Second
	closeWait = 10 * time.Second

	// lockInode is a reserved inode number, on which Lock takes an flock.
	lockInode = 2
	// lockWait outlasts the lease of a process that was killed while it had the lock.
	lockWait = 20 * time.Second
)

// Session is a command's session with the cluster. It is not renewed if it is lost.
type Session struct {
	Clerk *lockserver.SessionClerk
	Store *blockrpc.Client
	Log   *wal.Writer

	cluster   *cluster.Cluster
	endGrants atomic.Pointer[func() error]
}

// OnRecall sets the function that ends the session's grants of pool slots and flushes. Call it before the first grant.
func (s *Session) OnRecall(endGrants func() error) { s.endGrants.Store(&endGrants) }

// Open opens a session. name tells people whose it is. holder is the file server that will use the session, or nil for
// a caller that caches nothing.
func Open(ctx context.Context, cl *cluster.Cluster, name string, holder lockserver.Holder) (*Session, error) {
	ctx, cancel := context.WithTimeout(ctx, openWait)
	defer cancel()
	s := &Session{cluster: cl}
	holder = cmp.Or[lockserver.Holder](holder, flusher{s: s})
	var err error
	if s.Clerk, err = lockrpc.Open(ctx, cl, lockrpc.Options{Name: name, Holder: command{holder, s}}); err != nil {
		return nil, err
	}
	if s.Store, err = blockrpc.NewClient(cl, s.Clerk.Session(), s.Clerk.Epoch(), blockrpc.ClientOptions{}); err == nil {
		if s.Log, err = wal.NewWriter(s.Store, wal.Options{}); err != nil {
			s.Store.Close()
		}
	}
	if err != nil {
		_ = s.Clerk.Close(ctx) // else its lease runs out
		return nil, err
	}
	s.Clerk.SetOnEpoch(s.Store.SetEpoch)
	return s, nil
}

// Close ends the session. If the cluster does not confirm that, the session ends with its lease.
func (s *Session) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeWait)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = s.Log.Close() })() // ends the flush of a revoke
	_ = s.Clerk.Close(ctx)
	s.Store.Close()
	_ = s.Log.Close() // the caller has flushed what it cares about
}

// command is the Holder of a session without a kernel. The session counts as leaving an orphan list if it wrote. It
// flushes nothing for a snapshot's barrier: a repair takes snapshots before it attaches its file server.
type command struct {
	lockserver.Holder
	s *Session
}

func (command) PrepareRevoke(lockserver.LockID, lockserver.Mode) {}
func (command) OrphansLeft() bool                                { return true }
func (command) SyncAll(context.Context) error                    { return nil }
func (command) ReturnReservation(context.Context) error          { return nil }
func (command) DrainCloses(context.Context, lockserver.LockID)   {}

func (c command) EndGrants() error {
	if end := c.s.endGrants.Load(); end != nil {
		return (*end)()
	}
	return nil
}

// flusher serves the revokes of a session without a file server.
type flusher struct {
	lockserver.IdleHolder
	s *Session
}

func (f flusher) Revoke(lockserver.LockID, lockserver.Mode) (index uint64, open bool, err error) {
	err = f.s.Log.Flush(context.Background(), 0)
	return f.s.Log.LastIndex(), false, err
}

// Lock keeps other restores and repairs out until the clerk's session ends. It calls waiting if another has the lock.
func Lock(ctx context.Context, clerk lockserver.Clerk, waiting func()) error {
	bounded, cancel := context.WithTimeout(ctx, lockWait)
	defer cancel()
	lock := lockserver.FileLock{Owner: 1, Type: lockserver.FileWrite, Flock: true}
	err := clerk.FileLock(bounded, lockInode, lock, false)
	if !errors.Is(err, errors.KindAgain) {
		return err
	}
	waiting()
	if clerk.FileLock(bounded, lockInode, lock, true) == nil {
		return nil
	}
	return cmp.Or(ctx.Err(),
		errors.New(errors.KindBusy, "another restore or repair is running on this cluster; wait for it to end"))
}
