package filerpc_test

import (
	"context"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/filerpc"
	"dfs/internal/wire/filepb"
)

func TestAnnounceOnlyTheClientsOwnClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serve(t, filerpc.Options{Identity: allow})
		s.outbox.Obey(1)
		life, leave := context.WithCancel(ctx)
		id, stream := make([]byte, 16), attachStream{ctx: life, attached: make(chan struct{})}
		go func() { _ = s.rpc.Attach(&filepb.AttachRequest{Client: id}, stream) }()
		<-stream.attached
		create := func(name string) *filepb.Handle {
			open, err := s.rpc.Create(ctx,
				&filepb.MakeRequest{Caller: as(0), Dir: 1, Name: []byte(name), Flags: syscall.O_RDWR, Client: id})
			must(t, err)
			return &filepb.Handle{Client: id, Number: open.GetNumber()}
		}
		_, err := s.rpc.CreateFile(ctx, &filepb.CreateFileRequest{Caller: as(0), Dir: 1, Name: []byte("whole"), Data: []byte("x")})
		must(t, err)
		_, err = s.rpc.Release(ctx, &filepb.HandleRequest{Handle: create("closed")})
		must(t, err)
		create("abandoned")
		leave()
		time.Sleep(10 * time.Minute) // the server releases the handles of a client that stays away
		var got []string
		for _, n := range s.outbox.TakeAll() {
			got = append(got, n.Kind.String()+" "+n.At.Name)
		}
		want := []string{"create whole", "close-write whole", "create closed", "close-write closed", "create abandoned"}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
