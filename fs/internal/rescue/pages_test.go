package rescue

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/fs/layout"
	"dfs/internal/vocab/away"
	"dfs/tests/support/expect"
)

func mappedInline(content string) *Mapped {
	in := &layout.Inode{Ino: 7, Mode: syscall.S_IFREG | 0o600, Nlink: 1, Flags: layout.FlagInline,
		Size: uint64(len(content)), Inline: []byte(content)}
	return NewMapped(in, func(uint64) (Entry, bool) { return Entry{layout.RootIno, "f"}, true }, time.Now())
}

// storedBytes returns the bytes of a file without a durable part, after a way through its form in a bundle.
func storedBytes(f *file) string {
	var data [][]byte
	for _, p := range f.parts {
		data = append(data, p.data)
	}
	loaded := expect.Value(f.stored().file(bytes.Join(data, nil)))
	content := make([]byte, loaded.in.Size)
	for _, p := range loaded.parts {
		copy(content[p.off:p.end], p.data)
	}
	return string(content)
}

func TestPagesOverAFile(t *testing.T) {
	long := strings.Repeat("l", blockSize+1)
	for want, writeBacks := range map[string][]Pages{
		"new text":   {{Data: []byte("new")}},
		"later text": {{Data: []byte("later text"), Number: 2}, {Data: []byte("earlier"), Number: 1}},
		long:         {{Data: []byte(long)}},
	} {
		r, mapped := New(away.RescueOptions{}, slog.New(slog.DiscardHandler)), mappedInline("old text")
		for _, p := range writeBacks {
			p.File = mapped
			r.AddPages(p)
		}
		r.holdPages()
		if got := storedBytes(r.waiting[0]); got != want {
			t.Errorf("the file has %.20q, want %.20q", got, want)
		}
	}
}

// Pages that come while their file waits join it. They never make the Rescuer full, and the rescue frees their room.
func TestMemoryOfPages(t *testing.T) {
	r := New(away.RescueOptions{HeldBytesMax: 3 * blockSize}, slog.New(slog.DiscardHandler))
	mapped := mappedInline("old")
	for off := uint64(0); off < 10*blockSize; off += blockSize {
		r.AddPages(Pages{File: mapped, Off: off, Data: make([]byte, blockSize)})
		r.holdPages()
	}
	if len(r.waiting) != 1 || r.waiting[0].in.Size != 2*blockSize || r.IsFull() {
		t.Fatalf("%d files wait, the first has %d bytes; full: %v", len(r.waiting), r.waiting[0].in.Size, r.IsFull())
	}
	r.finish(context.Background(), r.files(), map[string]int{})
	if held := r.heldBytes.Load(); held != 0 || r.pageBytes != 0 {
		t.Errorf("%d bytes of files and %d of pages stay", held, r.pageBytes)
	}
}
