package lockserver

import (
	"context"
	"sync"
	"testing"
	"time"

	"dfs/blockstore"
)

// What whoever waits for a lock reads first comes with the grant, and is read at or after the index of the last release; who has the lock gets nothing.
func TestFirstReadComesWithGrant(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		var spans []blockstore.ReadSpan
		var least uint64
		c.nodes[0].server.o.Read = func(_ context.Context, s []blockstore.ReadSpan, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
			spans, least = s, minIndex
			return []blockstore.ReadResult{{Data: []byte("content")}}, minIndex + 5, nil
		}
		a, b := c.client(ClerkOptions{}), c.client(ClerkOptions{})
		a.must(1, Exclusive)
		index := c.bump()
		a.h.index = func(LockID) uint64 { return index }
		want := blockstore.ReadSpan{VDisk: 7, Block: 3, Count: 2}
		got, err := b.AcquireReading(t.Context(), Request{1, Shared}, want)
		if err != nil || got == nil || string(got.Blocks[0].Data) != "content" || got.Index != least+5 || len(got.Spans) != 1 || got.Spans[0] != want {
			t.Fatalf("with the grant came %+v, %v", got, err)
		}
		if least < index || len(spans) != 1 || spans[0] != want {
			t.Errorf("read %v as of %d, the lock was released at %d", spans, least, index)
		}
		if again, err := b.AcquireReading(t.Context(), Request{1, Shared}, want); again != nil || err != nil {
			t.Errorf("a lock that is held brought %+v, %v", again, err)
		}
		b.Unpin(1, 1)
	})
}

// A disk that hangs holds up no grant, and no lease.
func TestFirstReadHangs(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		hang := make(chan struct{})
		defer close(hang)
		c.nodes[0].server.o.Read = func(context.Context, []blockstore.ReadSpan, uint64) ([]blockstore.ReadResult, uint64, error) {
			<-hang
			return nil, 0, context.Canceled
		}
		k := c.client(ClerkOptions{})
		for id := range LockID(10) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			got, err := k.AcquireReading(ctx, Request{1 + id, Shared}, blockstore.ReadSpan{Count: 1})
			cancel()
			if got != nil || err != nil {
				t.Fatalf("lock %d: %+v, %v", 1+id, got, err)
			}
		}
		time.Sleep(time.Minute)
		if k.LeaseLeft() <= 0 || k.h.endings() > 0 {
			t.Error("the session did not outlive a disk that hangs")
		}

	})
}

// A lock is asked for again, in a greater mode and with other blocks, while its first grant is on its way: what comes is not taken for those.
func TestFirstReadAskedTwice(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		reading := make(chan struct{}, 2)
		c.nodes[0].server.o.Read = func(_ context.Context, s []blockstore.ReadSpan, minIndex uint64) ([]blockstore.ReadResult, uint64, error) {
			reading <- struct{}{}
			time.Sleep(bringWithin / 2)
			return []blockstore.ReadResult{{Data: []byte{byte(s[0].Block)}}}, minIndex, nil
		}
		k := c.client(ClerkOptions{})
		ask := func(mode Mode, block uint64) {
			got, err := k.AcquireReading(t.Context(), Request{1, mode}, blockstore.ReadSpan{Block: block, Count: 1})
			if err != nil {
				t.Error(err)
				return
			}
			if got != nil && uint64(got.Blocks[0].Data[0]) != got.Spans[0].Block {
				t.Errorf("block %d came as block %d", got.Blocks[0].Data[0], got.Spans[0].Block)
			}
			k.Unpin(1)
		}
		var first sync.WaitGroup
		first.Go(func() { ask(Shared, 3) })
		<-reading
		ask(Exclusive, 4)
		first.Wait()
	})
}
