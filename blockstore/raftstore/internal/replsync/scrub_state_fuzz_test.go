package replsync

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/tests/support/jsonfuzz"
)

func FuzzScrubFile(f *testing.F) {
	dir := f.TempDir()
	running := scrubState{Position: scrubPosition{After: new(blockstore.ChunkID), Failed: 1}}
	ended := scrubState{LastEnd: time.Unix(1e9, 0), Error: "timed out"}
	jsonfuzz.Run(f, func(t *testing.T, document []byte) {
		if err := os.WriteFile(filepath.Join(dir, scrubFileName), document, 0o600); err != nil {
			t.Fatal(err)
		}
		state := loadScrubFile(dir, slog.New(slog.DiscardHandler)).get()
		if due := state.dueIn(time.Hour); due < 0 || due > time.Hour {
			t.Errorf("%+v is due in %v", state, due)
		}
	}, jsonfuzz.Sample(f, scrubMagic, running), jsonfuzz.Sample(f, scrubMagic, ended))
}
