package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/vocab/membership"
)

func TestCallLeavesASilentLeaderForALaterOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, nodes := three(t)
		defer f.close()
		c := dialFake(t, f, Options{}, "a:1", "b:1", "c:1")
		defer c.Close()
		result := make(chan error, 1)
		go func() {
			result <- c.AskLeader(t.Context(), time.Minute, func(ctx context.Context, conn *grpc.ClientConn) error {
				if conn.Target() != DialTarget("b:1") {
					return nil
				}
				<-ctx.Done()
				return errors.Of(errors.KindOf(ctx.Err()))
			})
		}()
		synctest.Wait()
		for id, n := range nodes {
			n.set(func(n *fakeNode) {
				n.info.Leadership = membership.Leadership{Leader: "c", Address: "c:1", Self: id == "c", Term: 4}
			})
		}
		start := time.Now()
		if err := c.Refresh(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := <-result; err != nil || time.Since(start) > time.Second {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}
