package lockserver

import (
	"slices"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

func TestFencedSessionKeepsItsOrphans(t *testing.T) {
	simAway(t, 1, func(t *testing.T, c *fakeCluster) {
		a := c.laptop(away.Predecessor{})
		a.must(1, Exclusive)
		_, err := c.write(a.Session(), a.Epoch(), 1) // a writer without records leaves no list
		expect.NoError(t, err)
		a.leaveFor(pastLease)
		b := c.client(ClerkOptions{})
		b.getsPromptly(1, Exclusive)
		writer, kept := a.Session().Writer, c.lead.server.KeptOrphans()
		adopt := func() error {
			return b.Acquire(away.Optional(t.Context()), Request{LockOrphans + LockID(writer), Exclusive})
		}
		if err := adopt(); !away.IsDeclined(err) || !slices.Equal(kept.Writers(), []uint64{uint64(writer)}) {
			t.Fatalf("an adoption gives %v, and the lists of %v are kept", err, kept.Writers())
		}
		kept.Release(t.Context())
		expect.NoError(t, adopt())
		b.Unpin(LockOrphans + LockID(writer))
		if left := kept.Writers(); len(left) > 0 {
			t.Errorf("the lists of %v are still kept", left)
		}
	})
}

func TestKeptOrphansAreBounded(t *testing.T) {
	var table Table
	now := time.Now()
	for writer := range blockstore.WriterID(away.SessionsMax + 1) {
		table.keepOrphans(now, writer+1)
	}
	if table.guardsKeptList(now, LockOrphans+1) || !table.guardsKeptList(now, LockOrphans+2) {
		t.Error("exactly the oldest list should have gone")
	}
	if table.guardsKeptList(now.Add(away.FenceAfter), LockOrphans+2) {
		t.Error("the list of a mount that never returns stays")
	}
}
