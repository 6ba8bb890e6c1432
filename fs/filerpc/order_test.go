package filerpc_test

import (
	"context"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs"
	"dfs/fs/filerpc"
	"dfs/internal/base/errors"
	"dfs/internal/wire/filepb"
	"dfs/tests/support/filetest"
)

// fullFor is a file system that has no room for the data "large".
type fullFor struct{ *fs.Server }

func (f fullFor) Write(ctx context.Context, h fs.Handle, data []byte, off uint64, opt fs.WriteOptions) (uint64, error) {
	if string(data) == "large" {
		return 0, errors.Of(errors.KindNoSpace)
	}
	return f.Server.Write(ctx, h, data, off, opt)
}

// Writes that waited in vain would delay the report of the failure, and hold memory that other files need.
func TestOrderedWritesDoNotWaitBehindAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s *service
		open := func(context.Context) (filerpc.FileSystem, error) {
			return filetest.WithoutSnapshots(fullFor{s.files}), nil
		}
		s = serve(t, filerpc.Options{Identity: allow, Open: open})
		id, stream := make([]byte, 16), attachStream{ctx: t.Context(), attached: make(chan struct{})}
		go func() { _ = s.rpc.Attach(&filepb.AttachRequest{Client: id}, stream) }()
		<-stream.attached
		file, err := s.rpc.Create(ctx,
			&filepb.MakeRequest{Caller: as(0), Dir: 1, Name: []byte("f"), Mode: 0o600, Flags: syscall.O_RDWR, Client: id})
		must(t, err)
		write := func(data string, off uint64) <-chan error {
			result := make(chan error, 1)
			go func() {
				_, err := s.rpc.Write(ctx, &filepb.WriteRequest{Handle: &filepb.Handle{Client: id, Number: file.GetNumber()},
					Offset: off, Data: []byte(data), Flags: filepb.WriteInOrder})
				result <- err
			}()
			synctest.Wait()
			return result
		}

		start, early := time.Now(), write("next", 5)
		wantKind(t, "the first write", <-write("large", 0), errors.KindNoSpace)
		wantKind(t, "a write that was waiting", <-early, errors.KindAgain)
		wantKind(t, "a write that came later", <-write("next", 9), errors.KindAgain)
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the refusals took %v", waited)
		}

		must(t, <-write("small", 0))
		early = write("last", 9)
		must(t, <-write("next", 5))
		must(t, <-early)
	})
}
