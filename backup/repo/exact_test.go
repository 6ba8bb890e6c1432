package repo_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"dfs/backup/archive"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/backup/repo/save"
	"dfs/backup/target"
	"dfs/wal"
)

// packMeter counts what is fetched from packs.
type packMeter struct {
	target.Target
	requests, bytes int
}

func (m *packMeter) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	data, err := m.Target.Get(ctx, name, offset, length)
	if strings.HasPrefix(name, "packs/") {
		m.requests++
		m.bytes += len(data)
	}
	return data, err
}

func TestExactImageFetchesOnlyTheFramesOfASpan(t *testing.T) {
	const ino, frames = 20, 3
	w := newWorld(t)
	w.options = save.Options{}
	w.write(ino, 0, 3*frames*archive.DataBlocksMax)
	w.backup()
	root, meter := w.newest(), &packMeter{Target: w.stored}
	w.repo.Target = meter
	reader := load.NewReader(w.repo, w.decoder)
	image, wantBytes := reader.ExactImage(root), 0
	for i := range uint64(2) {
		span := wal.Span{VDisk: ino, Block: i * frames * archive.DataBlocksMax, Count: frames * archive.DataBlocksMax}
		var last format.Frame
		for e, err := range reader.Entries(ctx, root, span) {
			if must(t, err); e.Frame != last {
				wantBytes += int(e.Frame.Length)
			}
			last = e.Frame
		}
		var blocks uint64
		must(t, image(ctx, span, func(e archive.Extent) error {
			if bytes.HasPrefix(e.Data, w.live[e.First()]) {
				blocks += e.Count
			}
			return nil
		}))
		if blocks != span.Count || meter.bytes != wantBytes || meter.requests != int(i+1) {
			t.Errorf("%d right blocks; %d bytes in %d requests, want %d", blocks, meter.bytes, meter.requests, wantBytes)
		}
	}
}
