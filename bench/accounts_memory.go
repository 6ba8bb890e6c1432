package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"
)

// benchAccountMemory measures the peak memory of one share, which serves both protocols. The loads follow each other,
// so each figure includes those before it.
func benchAccountMemory(c config) (r []result, err error) {
	h := &household{shareFarm: newShareFarm(c, "accountmemory")}
	defer func() { err = cmp.Or(err, h.close()) }()
	if err := h.start(shareClients); err != nil {
		return nil, err
	}
	huge := shareHugeBytes / c.shrink
	for _, load := range []struct {
		name string
		run  func() error
	}{
		{fmt.Sprintf("an upload of %d MiB", huge>>20), func() error { return h.uploadHuge(huge) }},
		{fmt.Sprintf("a zip of %d MiB", huge>>20), func() error { return h.zipHuge(huge) }},
		{fmt.Sprintf("%d accounts at once over WebDAV", shareClients), func() error {
			return h.crowd(func(i int) route { return h.davOf(i).route("WebDAV", h.pid) })
		}},
		{fmt.Sprintf("%d accounts at once over SFTP", shareClients), func() error { return h.crowd(h.sftpOf) }},
	} {
		if err := load.run(); err != nil {
			return r, fmt.Errorf("%s: %w", load.name, err)
		}
		peak, err := route{pid: h.pid}.peakBytes()
		if err != nil {
			return r, err
		}
		r = append(r, result{name: "a share's peak resident memory after " + load.name,
			value: fmt.Sprintf("%d MiB", peak>>20),
			bound: fmt.Sprintf("under %d MiB", shareMemoryMax>>20), met: peak < shareMemoryMax})
	}
	return r, nil
}

func (h *household) uploadHuge(bytes int64) error {
	source, err := h.source(bytes)
	if err != nil {
		return err
	}
	return h.davOf(0).route("WebDAV", h.pid).up(source, "huge")
}

// byteCounter is a writer that keeps nothing.
type byteCounter int64

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}

// zipHuge downloads the home that uploadHuge has filled, and empties it.
func (h *household) zipHuge(bytes int64) error {
	var received byteCounter
	if err := h.davOf(0).send("GET", "?zip", nil, 0, &received); err != nil {
		return err
	}
	if int64(received) < bytes {
		return fmt.Errorf("the zip has only %d bytes", received)
	}
	return h.davOf(0).send("DELETE", "huge", nil, 0, io.Discard)
}

// crowd lets each account upload and download a file.
func (h *household) crowd(routeOf func(account int) route) error {
	source, err := h.source(shareClientBytes / h.c.shrink)
	if err != nil {
		return err
	}
	var group errgroup.Group
	for i := range shareClients {
		way, back := routeOf(i), filepath.Join(h.dir, accountName(i))
		group.Go(func() error {
			return cmp.Or(way.up(source, "file"), way.down(back, "file"), execute("cmp", source, back),
				os.Remove(back), removeSynced(h.home(i), "file"))
		})
	}
	return group.Wait()
}
