package fs

import (
	"bytes"
	"context"
	"errors"
	"syscall"
	"testing"

	"dfs/fs/layout"
)

// pattern is n bytes no two steps of which are alike.
func pattern(n int) []byte {
	out := make([]byte, n)
	for i := range out {
		out[i] = byte(i>>8 ^ i>>16 ^ i)
	}
	return out
}

// TestShortWrite writes more than the store has room for: what is told to be written is in the file, and nothing else.
func TestShortWrite(t *testing.T) {
	for name, c := range map[string]struct {
		flags  uint32
		length int
		room   uint64 // blocks
	}{
		"in one piece":       {syscall.O_RDWR, 1 << 20, 200},
		"synced":             {syscall.O_RDWR | syscall.O_SYNC, 1 << 20, 200},
		"appended":           {syscall.O_RDWR | syscall.O_APPEND, 1 << 20, 200},
		"in several pieces":  {syscall.O_RDWR, 3 * writeHold, 1500},
		"ended by the piece": {syscall.O_RDWR, 3 * writeHold, writeHold/blockSize + 20},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, c.room)
			m := w.mount(Options{ReserveBatch: 8})
			e, h, _, err := m.Create(ctx, root, RootIno, "f", 0o644, c.flags)
			m.must(err)
			m.write(h, "head", 0)
			data := pattern(c.length)
			_, err = m.Write(ctx, h, data, 4, WriteOptions{})
			want(t, "a write beyond the store", err, syscall.ENOSPC)
			var short *ShortWrite
			if !errors.As(err, &short) || short.At != 4 || short.Done < writeStep/2 || short.Done >= c.length {
				t.Fatalf("got %#v, want a part at 4", err)
			}
			if c.flags&syscall.O_SYNC != 0 {
				if n := w.disk.Block(layout.DataAddr(uint64(e.Attr.Ino), uint64(short.Done)/blockSize-1)); n == nil {
					t.Error("a part of a synced write is not durable")
				}
			}
			if got := m.read(h, c.length+10, 0); got != "head"+string(data[:short.Done]) {
				t.Errorf("the file has %d bytes, %d were written", len(got), 4+short.Done)
			}
			_, err = m.Write(ctx, h, data[short.Done:], 4+uint64(short.Done), WriteOptions{})
			want(t, "the rest", err, syscall.ENOSPC)
			if n := Written(err); n != 0 {
				t.Errorf("%d bytes more were written", n)
			}
		})
	}
}

// TestShortAppendOnce: the part of a thin client's append that a full store took is not written again, neither when the request is repeated nor
// by the request with the rest.
func TestShortAppendOnce(t *testing.T) {
	w := newWorld(t, 300)
	m := w.mount(Options{ReserveBatch: 8})
	_, h := m.create(RootIno, "f")
	_, blocker := m.create(RootIno, "blocker")
	m.write(blocker, string(make([]byte, 100*blockSize)), 0)
	s, g, _, err := m.OpenSession(ctx, somebody, 0)
	m.must(err)
	data := pattern(1 << 20)
	request := func(number uint64, data []byte) error {
		_, err := m.Once(ctx, Request{Session: s, Who: somebody, Generation: g, Number: number}, func(ctx context.Context) error {
			_, err := m.Write(ctx, h, data, 0, WriteOptions{Position: AtEnd})
			return err
		})
		return err
	}
	first := Written(request(1, data))
	if again := Written(request(1, data)); first == 0 || again != first {
		t.Errorf("%d bytes were written, and %d when asked again", first, again)
	}
	size := uint64(0)
	_, err = m.SetAttr(ctx, root, m.lookup(RootIno, "blocker").Attr.Ino, 0, SetAttr{Size: &size})
	m.must(err)
	m.must(request(2, data[first:]))
	if got := m.read(h, 2<<20, 0); !bytes.Equal([]byte(got), data) {
		t.Errorf("%d bytes, want each of %d once", len(got), len(data))
	}
}
