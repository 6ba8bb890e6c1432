package coherence

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/support/expect"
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

// testSendfileAfterSetAttr: the first mount overwrites a page that the second has cached. The reply to a change of
// attributes then brings the new mtime. The stale page must go, and a store into another page must stay.
func testSendfileAfterSetAttr(t *testing.T, dirs []string) {
	page := os.Getpagesize()
	old := strings.Repeat("o", 2*page)
	for _, call := range append([]attrCall{{"ftruncate", unix.Ftruncate}}, attrCalls...) {
		t.Run(call.name, func(t *testing.T) {
			there, here := filepath.Join(dirs[0], call.name), filepath.Join(dirs[1], call.name)
			expect.WriteFile(t, there, old)
			fd := expect.Value(unix.Open(here, unix.O_RDWR|unix.O_CLOEXEC, 0))
			defer func() { must(t, unix.Close(fd)) }()
			sharing := (&view{thin: true}).sharing()
			second := expect.Value(unix.Mmap(fd, int64(page), page, unix.PROT_READ|unix.PROT_WRITE, sharing))
			defer func() { must(t, unix.Munmap(second)) }()
			expect.Value(sent(fd, 0))

			must(t, withFile(there, unix.O_WRONLY, func(fd int) error { return pwrite(fd, "new", 0) }))
			second[0] = 'S'
			must(t, call.do(fd, int64(len(old))))
			must(t, unix.Fstat(fd, new(unix.Stat_t)))
			if got, err := sent(fd, 0); !strings.HasPrefix(string(got), "new") {
				t.Errorf("sendfile begins with %.3q, %v; want the other mount's write", got, err)
			}
			if second[0] != 'S' {
				t.Error("the store into the mapping is lost")
			}
		})
	}
}
