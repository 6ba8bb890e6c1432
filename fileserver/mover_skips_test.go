package fileserver

import (
	"testing"
	"time"

	"dfs/fileserver/backlog"
	"dfs/lockserver"
	"dfs/pool/slot"
)

func TestLeaderSkipsTheFilesOfAnAbsentMount(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		laptop := c.clerks[c.files]
		other := c.write("other", 0, 64)
		c.write("locked", 0, 128)
		c.must(laptop.GiveBack(t.Context(), lockserver.LockID(other)))
		laptop.Leave()
		c.after(30*time.Second, 64, 0)
		if wait := c.mover.Status().Wait; wait != backlog.WaitAbsent {
			t.Errorf("the moves wait because %q", wait)
		}
		time.Sleep(time.Hour)
		if sessions := c.sessions.Load(); sessions > 62 {
			t.Errorf("%d sessions in an hour", sessions)
		}
		if !laptop.Return() {
			t.Fatal("the mover has ended the absence")
		}
		c.after(2*skipFor, 192, 0)
		if wait := c.mover.Status().Wait; wait != backlog.WaitNone {
			t.Errorf("the moves still wait because %q", wait)
		}
	})
}

func TestLeaderLeavesTheRootToAnAbsentMount(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		c.locksRoot.Store(true)
		laptop := c.clerks[c.files]
		c.write("locked", 0, 128)
		laptop.Leave()
		c.after(10*time.Minute, 0, 0)
		if wait, sessions := c.mover.Status().Wait, c.sessions.Load(); wait != backlog.WaitAbsent || sessions > 12 {
			t.Errorf("the moves wait because %q, after %d sessions", wait, sessions)
		}
		if !laptop.Return() {
			t.Fatal("the mover's session has ended the absence")
		}
		c.after(2*skipFor, 128, 0)
	})
}

func TestLeaderMovesAnAbsentMountsFilesOutOfAFullStore(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		c.locksRoot.Store(true)
		c.write("locked", 0, 256)
		c.clerks[c.files].Leave()
		c.held.Store(650)
		c.after(30*time.Second, 0, 0)
		c.held.Store(750)
		c.after(5*time.Second, 256, 0)
	})
}

func TestOnlyARepairRewritesAnAbsentMountsPiece(t *testing.T) {
	withMover(t, func(t *testing.T, c *movingCluster) {
		piece := []slot.Owner{{Ino: uint64(c.write("f", 0, 128))}}
		c.after(time.Minute, 128, 0)
		c.write("f", 127, 1)
		c.clerks[c.files].Leave()
		for range 10 {
			c.mover.Rewrite(piece)
			time.Sleep(time.Second)
		}
		if dropped, sessions := c.pool.Table().DroppedBlocks, c.sessions.Load(); dropped != 0 || sessions != 2 {
			t.Fatalf("%d blocks were rewritten, in %d sessions", dropped, sessions)
		}
		c.mover.Repair(piece)
		time.Sleep(5 * time.Second)
		if c.pool.Table().DroppedBlocks != slot.PieceBlocks {
			t.Error("the damaged piece has kept its slot")
		}
	})
}
