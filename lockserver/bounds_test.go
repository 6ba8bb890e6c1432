package lockserver

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/blockstore"
)

// One mount creates many files, and another one reads them all. The creator has asked for none of those locks.
func TestLoweredLocksOfARangeAreBounded(t *testing.T) {
	const limit, files = 20, 100
	for name, limits := range map[string]struct{ clerk, leader int }{
		"by the clerk":  {clerk: limit},
		"by the leader": {leader: limit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 2, Options{Table: TableOptions{SessionLocksMax: limits.leader}})
				c.elect(c.nodes[0])
				creator, reader := c.client(ClerkOptions{LocksMax: limits.clerk}), c.client(ClerkOptions{})
				inodes := c.takeQuietly(creator, files)
				creator.OwnInodes(inodes)
				for i := range inodes.Count {
					reader.must(LockID(inodes.First+i), Shared)
					time.Sleep(100 * time.Millisecond) // a new grant lingers before it is given up
				}
				if held := countHeld(creator, inodes); held != limit {
					t.Errorf("the creator holds %d locks, want %d", held, limit)
				}
				c.down(c.nodes[0])
				c.elect(c.nodes[1])
				creator.must(LockID(inodes.First), Exclusive)
			})
		})
	}
}

func countHeld(k *client, inodes blockstore.InodeRange) (held int) {
	for i := range inodes.Count {
		if k.Held(LockID(inodes.First+i)) != None {
			held++
		}
	}
	return held
}

// claimMany attaches an awaited session, which claims the locks from 1 to count.
func claimMany(tb testing.TB, tab *Table, now time.Time, id blockstore.WriterID, count LockID) {
	tb.Helper()
	claims := Claims{Done: true}
	for lock := range count {
		claims.Locks = append(claims.Locks, Claim{ID: 1 + lock, Mode: Shared})
	}
	tab.Expect(now, id, time.Hour, true)
	if err := tab.Attach(now, id, 1); err != nil {
		tb.Fatal(err)
	}
	if _, err := tab.Claims(now, id, 1, &claims); err != nil {
		tb.Fatal(err)
	}
}

func TestExcessLocksAreRevokedInBatches(t *testing.T) {
	const epoch, limit, excess = 5, 4 * evictionsMax, 3 * evictionsMax
	tab, now := NewTable(TableOptions{SessionLocksMax: limit}, epoch, 10), time.Unix(1, 0)
	claimMany(t, tab, now, 1, limit+excess)
	tab.Acquire(now, 1, 1, nil)
	for batch, want := range []int{evictionsMax, evictionsMax, evictionsMax, 0} {
		var releases []Release
		for _, o := range tab.Drain() {
			releases = append(releases, Release{ID: o.Revoke.ID, Epoch: epoch, Number: o.Revoke.Number})
		}
		if len(releases) != want {
			t.Fatalf("batch %d has %d revokes, want %d", batch, len(releases), want)
		}
		tab.Release(now, 1, 1, releases)
	}
}

// BenchmarkClaims is a new leader's work for two mounts that have each read the same files.
func BenchmarkClaims(b *testing.B) {
	for b.Loop() {
		tab := NewTable(TableOptions{}, 5, 10)
		claimMany(b, tab, time.Now(), 1, 200_000)
		claimMany(b, tab, time.Now(), 2, 200_000)
	}
}
