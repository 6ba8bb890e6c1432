package node

import (
	"log/slog"
	"os"
	"testing"

	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
)

// TestWrongIDBindsNoDirectory: a start that is refused for its id leaves an empty data directory to the right one.
func TestWrongIDBindsNoDirectory(t *testing.T) {
	for _, id := range []blockstore.NodeID{"z", "a/b"} {
		dir := t.TempDir()
		_, err := Start(Options{ID: id, Listen: "127.0.0.1:0", Advertise: "127.0.0.1:1", Data: dir, LogKind: raftstore.LogSeg,
			Bootstrap: map[blockstore.NodeID]string{"a": "127.0.0.1:1"}, Logger: slog.New(slog.DiscardHandler), Fatal: func(error) {}})
		if !errors.Is(err, errors.KindInvalid) {
			t.Errorf("id %q: %v", id, err)
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("id %q: the start left %v (%v)", id, left, err)
		}
	}
}
