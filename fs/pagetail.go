package fs

import (
	"bytes"
	"context"
	"slices"
	"sync"

	"dfs/fs/layout"
)

// A page fault does not ask for the file's size, so a mapped page may hold what another mount has added behind the end that the kernel knows. Since Linux 6.17 the
// write-back of such a page zeroes that tail; once the kernel has heard of the size, the next one would write those zeros. So a page whose write-back
// ends before the file does is dropped, and until then zeros in its tail change nothing.

// zeroedTails are those of one file, each for as long as its page may be in the kernel.
type zeroedTails struct {
	mu   sync.Mutex
	list []*span
}

func (z *zeroedTails) add(tail *span) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.list = append(z.list, tail)
}

func (z *zeroedTails) forget(gone func(tail *span) bool) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.list = slices.DeleteFunc(z.list, gone)
}

// filled notes that the kernel reads the pages of r anew.
func (z *zeroedTails) filled(r span) {
	z.forget(func(tail *span) bool { return r.from <= tail.from && tail.from < r.to })
}

// within lists what r has of them.
func (z *zeroedTails) within(r span) (parts []span) {
	z.mu.Lock()
	defer z.mu.Unlock()
	for _, tail := range z.list {
		if part := (span{max(tail.from, r.from), min(tail.to, r.to)}); part.from < part.to {
			parts = append(parts, part)
		}
	}
	return parts
}

// keepTails returns what is to be written for pages that the kernel writes back at off. n is locked exclusive.
func (ss *session) keepTails(ctx context.Context, n *node, in *layout.Inode, data []byte, off uint64) ([]byte, error) {
	r := span{off, off + uint64(len(data))}
	for _, part := range n.zeroed.within(r) {
		kept := make([]byte, part.to-part.from)
		if _, err := ss.readAt(ctx, n, in, kept, part.from); err != nil {
			return nil, err
		}
		data = bytes.Clone(data)
		for i, b := range kept {
			if stored := &data[part.from-off+uint64(i)]; *stored == 0 {
				*stored = b
			}
		}
	}
	if tail := (&span{r.to, min(in.Size, r.pages().to)}); tail.from < tail.to {
		n.zeroed.add(tail)
		go func() {
			<-ss.startDrop(n, tail.pages()) // which waits for the answer to this write
			n.zeroed.forget(func(other *span) bool { return other == tail })
		}()
	}
	return data, nil
}
