package raftstore

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dfs/blockstore"
)

// scrubbedNode starts a single node whose background scrub begins after 40 s and takes 40 s.
func scrubbedNode(c *cluster) {
	c.limit.ScrubPause, c.limit.ScrubBytesPerSecond = 40*time.Second, 1<<20
	a := c.start("a")
	w := c.writer('x')
	for vdisk := range uint64(40) {
		w.write(7+vdisk, 0, 1, byte('A'+vdisk), 1)
	}
	c.checkpoint(a)
}

func TestScrubResumesAfterRestarts(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		scrubbedNode(c)
		for range 3 {
			if last := c.node("a").Status().Repairs.LastScrub; !last.IsZero() {
				t.Fatalf("a pass ended too early, at %v", last)
			}
			time.Sleep(55 * time.Second)
			c.stop("a")
			c.start("a")
		}
		if c.node("a").Status().Repairs.LastScrub.IsZero() {
			t.Error("no full pass is reported")
		}
	})
}

func TestDamagedScrubFileStartsANewPass(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		scrubbedNode(c)
		c.stop("a")
		if err := os.WriteFile(filepath.Join(c.dirOf("a"), "scrub.json"), []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		a := c.start("a")
		time.Sleep(100 * time.Second)
		if got := a.Status().Repairs; got.ScrubRounds != 1 || got.ChunksScrubbed != 40 {
			t.Errorf("%+v, want one pass over 40 chunks", got)
		}
	})
}

// timeoutDevice fails every scrub while failing is set.
type timeoutDevice struct {
	blockstore.Device
	failing *atomic.Bool
}

func (d timeoutDevice) ScrubNext(after *blockstore.ChunkID, n int) ([]blockstore.BadBlock, *blockstore.ChunkID, error) {
	if d.failing.Load() {
		return nil, nil, syscall.ETIMEDOUT
	}
	return d.Device.ScrubNext(after, n)
}

func TestFailedScrubIsReported(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, failing := newCluster(t, "a"), new(atomic.Bool)
		c.wrap = func(_ string, d blockstore.Device) blockstore.Device { return timeoutDevice{d, failing} }
		failing.Store(true)
		scrubbedNode(c)
		time.Sleep(time.Minute)
		c.stop("a")
		a := c.start("a")
		if got := a.Status().Repairs.ScrubError; !strings.Contains(got, "timed out") {
			t.Errorf("after a failed scrub and a restart: %q", got)
		}
		failing.Store(false)
		time.Sleep(100 * time.Second)
		if got := a.Status().Repairs.ScrubError; got != "" {
			t.Errorf("after a clean pass: %q", got)
		}
	})
}

// The block is found before a restart, and the pass ends after it.
func TestScrubReportsUnrepairedBlocks(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		scrubbedNode(c)
		c.rot("a", 0, 'B')
		time.Sleep(time.Minute)
		c.stop("a")
		a := c.start("a")
		time.Sleep(80 * time.Second)
		if got := a.Status().Repairs; got.ScrubRounds != 1 || !strings.HasSuffix(got.ScrubError, "repaired: 1") {
			t.Errorf("%+v, want a pass with one unrepaired block", got)
		}
	})
}

// The background pass has counted an unrepaired block, which is then overwritten.
func TestCleanScrubSupersedesTheBackgroundPass(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c := newCluster(t, "a")
		scrubbedNode(c)
		c.rot("a", 0, 'B')
		time.Sleep(time.Minute)
		c.writer('y').write(8, 0, 1, 'B', 0)
		if _, err := c.node("a").Scrub(c.ctx(time.Minute), nil); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
		if got := c.node("a").Status().Repairs; got.Failed != 1 || got.ScrubError != "" {
			t.Errorf("%+v, want one failed repair and no error", got)
		}
	})
}
