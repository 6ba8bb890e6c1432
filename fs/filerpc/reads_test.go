package filerpc_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/net/answers"
	"dfs/internal/wire/filepb"
	"dfs/lockserver"
	"dfs/tests/support/filetest"
)

// countedReads is a file system that tells of each read before it does it.
type countedReads struct {
	*fs.Server
	came chan struct{}
}

func (f countedReads) Read(ctx context.Context, h fs.Handle, dst []byte, off uint64, opt fs.ReadOptions) (int, error) {
	f.came <- struct{}{}
	return f.Server.Read(ctx, h, dst, off, fs.ReadOptions{})
}

// TestReadsOfALockedFile: reads that wait for a file's lock, which another session has, keep no memory from those of other files.
func TestReadsOfALockedFile(t *testing.T) {
	var s *service
	came := make(chan struct{}, 100)
	s = start(t, filerpc.Options{Identity: allow, Open: func(context.Context) (filerpc.FileSystem, error) {
		return filetest.WithoutSnapshots(countedReads{s.files, came}), nil
	}})
	id, _ := s.attach(1)
	locked, err := s.create(id, as(0), "locked", 0o600)
	must(t, err)
	free, err := s.create(id, as(0), "free", 0o600)
	must(t, err)
	another := s.disk.Open()
	defer another.Close()
	must(t, s.locks.NewClerk(another, pinningHolder{}).Acquire(ctx, lockserver.Request{ID: lockserver.LockID(locked.GetAttr().GetIno()), Mode: lockserver.Exclusive}))
	read := func(ctx context.Context, number uint64) error {
		_, err := s.Read(ctx, &filepb.ReadRequest{Handle: &filepb.Handle{Client: id, Number: number}, Length: filerpc.DataBytesMax})
		return err
	}
	waiting, giveUp := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for range answers.ConnBytesMax / filerpc.DataBytesMax {
		wg.Go(func() {
			if read(waiting, locked.GetNumber()) == nil {
				t.Error("a file was read whose lock another session has")
			}
		})
	}
	for range answers.ConnBytesMax / filerpc.DataBytesMax {
		<-came
	}
	bounded, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := read(bounded, free.GetNumber()); err != nil {
		t.Errorf("a read of another file: %v", err)
	}
	giveUp()
	wg.Wait()
}

// pinningHolder belongs to a session that never unpins its lock, so no revoke gets beyond PrepareRevoke.
type pinningHolder struct{ lockserver.Holder }

func (pinningHolder) PrepareRevoke(lockserver.LockID, lockserver.Mode) {}
