package raftstore

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/internal/base/errors"
)

// TestManifestOfACopyDamaged: a node whose copy was cut short, and whose newest manifest has been damaged since, says so and does not start. Raft would go
// back to the manifest before, and the log behind that one is gone.
func TestManifestOfACopyDamaged(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "", func(t *testing.T) {
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes = 1
		c.startAll()
		w := c.writer('x')
		w.write(3, 0, 1, 'o', 1)
		c.cutLog(w) // so that each has a manifest
		behind := c.follower().id
		c.stop(behind)
		w.write(7, 0, 1, 'A', 1)
		c.cutLog(w)
		n := c.startStalledCopy(behind)
		newest, err := n.stores.Snapshots.List()
		if err != nil || len(newest) != 2 {
			t.Fatal(newest, err)
		}
		c.stop(behind)
		path := filepath.Join(c.dirOf(behind), "raft", "snapshots", newest[0].ID, "state.bin")
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 1
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		c.mute.Store(false)
		n = c.start(behind)
		select {
		case err := <-n.fatal:
			if !errors.Is(err, errors.KindCorrupt) {
				t.Error(err)
			}
		case <-time.After(time.Minute):
			t.Errorf("it runs: %+v", n.Status())
		}
	})
}

// TestManifestNotUnderstood: a node that is sent a manifest that it cannot read ends. Raft would go on, and take what it lists as newest for what it has.
func TestManifestNotUnderstood(t *testing.T) {
	for what, m := range map[string][]byte{
		"a manifest": []byte("of another kind"),
		"a state":    (&replsync.Manifest{Applied: 50, State: []byte("of another kind")}).Encode(),
	} {
		inVirtualTime(t, what, func(t *testing.T) {
			n, end := new(sourceAt).opened(newCluster(t, "a"))
			restored := make(chan error)
			go func() { restored <- n.fsm().Restore(io.NopCloser(bytes.NewReader(m))) }()
			select {
			case err := <-n.fatal:
				if !errors.Is(err, errors.KindForeign) {
					t.Error(err)
				}
			case err := <-restored:
				t.Errorf("it goes on: %v", err)
				close(restored)
			}
			end()
			<-restored
		})
	}
}
