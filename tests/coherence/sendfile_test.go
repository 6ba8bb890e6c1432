package coherence

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// testSendfileAfterStat serves the end of a growing file as a web server does: fstat, then sendfile up to that size.
func (w *world) testSendfileAfterStat(t *testing.T, dirs []string) {
	const block = 512
	growths, appendsMax := w.share.of(600), w.share.of(500_000)
	writer, err := os.OpenFile(filepath.Join(dirs[0], "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	must(t, err)
	defer writer.Close()
	reader, err := os.Open(filepath.Join(dirs[1], "log"))
	must(t, err)
	defer reader.Close()
	sink, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	must(t, err)
	defer sink.Close()

	var appends sync.WaitGroup
	defer appends.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	appends.Go(func() {
		defer stop()
		for i := 0; i < appendsMax && ctx.Err() == nil; i++ {
			if _, err := writer.Write(make([]byte, block)); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for seen, size := 0, int64(0); seen < growths && ctx.Err() == nil; {
		info, err := reader.Stat()
		must(t, err)
		if info.Size() == size {
			continue
		}
		seen, size = seen+1, info.Size()
		offset := size - block
		if n, err := unix.Sendfile(int(sink.Fd()), int(reader.Fd()), &offset, block); n != block {
			t.Fatalf("growth %d: sendfile of the last %d of %d bytes sent %d: %v", seen, block, size, n, err)
		}
	}
}
