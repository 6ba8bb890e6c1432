package lockserver

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
)

type grantHolder struct {
	*fakeHolder
	ended atomic.Bool
}

func (h *grantHolder) EndGrants() error {
	h.ended.Store(true)
	return nil
}

func TestRecallOfGrantsFencesOnlyTheSilent(t *testing.T) {
	sim(t, 1, func(t *testing.T, c *fakeCluster) {
		silent, _ := c.syncingClient("silent")
		c.syncingClient("not asked")
		prompt := c.client(ClerkOptions{Name: "prompt"})
		holder := &grantHolder{fakeHolder: prompt.h}
		prompt.SetHolder(holder)
		server, writers := c.nodes[0].server, []blockstore.WriterID{silent.Session().Writer, prompt.Session().Writer}
		for _, phase := range []struct{ seconds, sessions int }{{29, 3}, {60, 2}} {
			for range phase.seconds {
				if err := server.RecallGrants(writers); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
			}
			synctest.Wait()
			list, err := server.Sessions()
			if err != nil || len(list) != phase.sessions || list[len(list)-2].Name != "not asked" || !holder.ended.Load() {
				t.Fatalf("after %d s more the sessions are %v: %v", phase.seconds, list, err)
			}
		}
	})
}
