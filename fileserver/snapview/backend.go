package snapview

import (
	"context"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/selfcheck"
	"dfs/lockserver"
	"dfs/wal"
)

// backend returns what an fs.Server needs to read a store that never changes.
func backend(r blockstore.Reader) fs.Backend {
	return fs.Backend{Store: frozenStore{r}, Clerk: grantingClerk{}, Log: refusingLog{}}
}

// frozenStore is a store that refuses every change.
type frozenStore struct{ blockstore.Reader }

func (frozenStore) Submit(_ []byte, done func(uint64, error))                { done(0, errReadOnly()) }
func (frozenStore) OnRelease(func([]byte))                                   {}
func (frozenStore) Reserve(context.Context, uint64) error                    { return errReadOnly() }
func (frozenStore) ReserveBeyond(context.Context, uint64) error              { return errReadOnly() }
func (frozenStore) Unreserve(context.Context, uint64) error                  { return errReadOnly() }
func (frozenStore) ForgetRetired(context.Context, blockstore.WriterID) error { return errReadOnly() }
func (frozenStore) Retired(context.Context) ([]blockstore.WriterID, error)   { return nil, nil }
func (frozenStore) Space(context.Context) (blockstore.Space, error)          { return blockstore.Space{}, nil }
func (frozenStore) Headroom() blockstore.Headroom                            { return blockstore.Unlimited }
func (frozenStore) SettleHeadroom(context.Context) error                     { return nil }
func (frozenStore) LastIndex() uint64                                        { return 0 }

func (frozenStore) TakeInodes(context.Context, uint64) (blockstore.InodeRange, error) {
	return blockstore.InodeRange{}, errReadOnly()
}

// refusingLog is a log that stays empty.
type refusingLog struct{}

func (refusingLog) Admit(context.Context, int) error     { return errReadOnly() }
func (refusingLog) Commit(*wal.Op) (wal.Gen, error)      { return 0, errReadOnly() }
func (refusingLog) Expect(time.Duration)                 {}
func (refusingLog) Flush(context.Context, wal.Gen) error { return nil }
func (refusingLog) Durable() wal.Gen                     { return 0 }
func (refusingLog) LastIndex() uint64                    { return 0 }

// grantingClerk holds every lock for ever. Nobody changes a snapshot, so nothing has to be revoked.
type grantingClerk struct{}

func (grantingClerk) Acquire(context.Context, ...lockserver.Request) error { return nil }
func (grantingClerk) TryAcquire(lockserver.Request) bool                   { return true }
func (grantingClerk) Unpin(...lockserver.LockID)                           {}
func (grantingClerk) Held(lockserver.LockID) lockserver.Mode               { return lockserver.Exclusive }
func (grantingClerk) MinIndex(lockserver.LockID) uint64                    { return 0 }
func (grantingClerk) LeaseLeft() time.Duration                             { return time.Hour }
func (grantingClerk) WaitLease(context.Context) error                      { return nil }
func (grantingClerk) OwnInodes(blockstore.InodeRange)                      {}
func (grantingClerk) OpenElsewhere(lockserver.LockID) bool                 { return false }
func (grantingClerk) GiveBack(context.Context, lockserver.LockID) error    { return nil }
func (grantingClerk) Session() blockstore.Session                          { return blockstore.Session{} }
func (grantingClerk) Epoch() (none blockstore.Epoch)                       { return none }
func (grantingClerk) ReleaseFileLocks(lockserver.LockID, uint64, bool)     {}
func (grantingClerk) HoldsFileLock(lockserver.LockID, uint64, bool) bool   { return false }
func (grantingClerk) ExpectFileLocks(uint64)                               {}
func (grantingClerk) Discard(_, _ uint64)                                  {}
func (grantingClerk) Abort(selfcheck.Failure)                              {}
func (grantingClerk) Outbox() *feed.Outbox                                 { return nil }
func (grantingClerk) Away() away.Clerk                                     { return nil }
func (grantingClerk) Close(context.Context) error                          { return nil }

func (grantingClerk) Prefetch(context.Context, lockserver.Mode, []lockserver.LockID) {}

func (grantingClerk) AcquireReading(context.Context, lockserver.Request,
	...blockstore.ReadSpan) (*lockserver.Brought, error) {
	return nil, nil
}

func (grantingClerk) FileLock(context.Context, lockserver.LockID, lockserver.FileLock, bool) error {
	return errReadOnly()
}

func (grantingClerk) TestFileLock(_ context.Context, _ lockserver.LockID, l lockserver.FileLock) (lockserver.FileLock, error) {
	return l, errReadOnly()
}
