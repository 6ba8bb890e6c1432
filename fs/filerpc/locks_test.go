package filerpc_test

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/filetest"
)

// attachStream is the stream of a client that is attached without a connection.
type attachStream struct {
	grpc.ServerStream
	ctx      context.Context
	attached chan struct{}
}

func (a attachStream) Context() context.Context { return a.ctx }

func (a attachStream) Send(*filepb.AttachResponse) error {
	close(a.attached)
	return nil
}

// lateUndo is a file system that grants write locks when whoever asked has just gone, and takes its time to let locks go.
type lateUndo struct {
	*fs.Server
	gone func()
}

func (f lateUndo) SetLock(ctx context.Context, h fs.Handle, l fs.FileLock, wait bool) error {
	if l.Type == fs.LockUnlock {
		time.Sleep(time.Second)
	}
	err := f.Server.SetLock(ctx, h, l, wait)
	if l.Type == fs.LockWrite {
		f.gone()
	}
	return err
}

// TestLockUndoneBesideTheNext: what the node undoes for a call that was broken off leaves alone what the same owner asks for next.
func TestLockUndoneBesideTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *service
		broken, breakOff := context.WithCancel(t.Context())
		s = serve(t, filerpc.Options{Identity: allow, Open: func(context.Context) (filerpc.FileSystem, error) {
			return filetest.WithoutSnapshots(lateUndo{s.files, breakOff}), nil
		}})
		id := make([]byte, 16)
		a := attachStream{ctx: t.Context(), attached: make(chan struct{})}
		go func() { _ = s.rpc.Attach(&filepb.AttachRequest{Client: id}, a) }()
		<-a.attached
		r, err := s.rpc.Create(ctx, &filepb.MakeRequest{Caller: as(0), Dir: 1, Name: []byte("f"), Mode: 0o600, Flags: 2, Client: id})
		must(t, err)
		request := func(owner uint64, typ fs.LockType) *filepb.LockRequest {
			return &filepb.LockRequest{Handle: &filepb.Handle{Client: id, Number: r.GetNumber()}, Lock: &filepb.Lock{Owner: owner, End: 9, Type: uint32(typ)}}
		}
		go func() { _, _ = s.rpc.SetLock(broken, request(1, fs.LockWrite)) }()
		synctest.Wait()
		_, err = s.rpc.SetLock(ctx, request(1, fs.LockRead))
		must(t, err)
		time.Sleep(2 * time.Second)
		found, err := s.rpc.TestLock(ctx, request(2, fs.LockWrite))
		must(t, err)
		if typ := fs.LockType(found.GetLock().GetType()); typ != fs.LockRead {
			t.Errorf("the lock that was set last is of type %d", typ)
		}
	})
}

// grantsLate is a file system that grants write locks while whoever asked goes.
type grantsLate struct {
	*fs.Server
	gone   func()
	undone chan struct{} // one for each lock let go
}

func (f grantsLate) SetLock(ctx context.Context, h fs.Handle, l fs.FileLock, wait bool) error {
	err := f.Server.SetLock(ctx, h, l, wait)
	switch l.Type {
	case fs.LockWrite:
		f.gone()
		<-ctx.Done()
	case fs.LockUnlock:
		f.undone <- struct{}{}
	}
	return err
}

// TestUpgradeBrokenOff: who breaks a request for a greater lock off, be it one that does not wait, keeps the lesser one that it had.
func TestUpgradeBrokenOff(t *testing.T) {
	for _, wait := range []bool{true, false} {
		var s *service
		broken, breakOff := context.WithCancel(t.Context())
		undone := make(chan struct{}, 10)
		s = start(t, filerpc.Options{Identity: allow, Open: func(context.Context) (filerpc.FileSystem, error) {
			return filetest.WithoutSnapshots(grantsLate{s.files, breakOff, undone}), nil
		}})
		r, err := filetest.Dial(ctx, []string{s.conn.Target()}, 5*time.Second)
		must(t, err)
		defer r.Close(ctx)
		_, h, _, err := r.Create(ctx, nil, 1, "f", 0o600, syscall.O_RDWR)
		must(t, err)
		lock := func(owner uint64, typ fs.LockType) fs.FileLock { return fs.FileLock{Owner: owner, End: 9, Type: typ} }
		must(t, r.SetLock(ctx, h, lock(1, fs.LockRead), false))
		wantKind(t, "a request that was broken off", r.SetLock(broken, h, lock(1, fs.LockWrite), wait), errors.KindInterrupted)
		if len(undone) > 0 {
			t.Errorf("waiting %v: the lesser lock was released for a moment", wait)
		}
		found, err := r.TestLock(ctx, h, lock(2, fs.LockWrite))
		must(t, err)
		if found.Type != fs.LockRead {
			t.Errorf("waiting %v: then the lock is of type %d", wait, found.Type)
		}
	}
}
