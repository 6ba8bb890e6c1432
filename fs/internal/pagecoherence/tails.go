package pagecoherence

import (
	"bytes"
	"slices"
	"sync"
)

// This file protects the end of a mapped file while the kernel's size lags behind a write of this mount:
//
//  1. A write extends the file. The kernel raises its size only after the reply.
//  2. The kernel writes the last page back up to its old size. Since Linux 6.17 it zeroes the rest (iomap_writeback_handle_eof).
//  3. The kernel learns the new size, and the next write-back stores those zeros.
//
// So a page whose write-back ends before the file does is invalidated. Until then, zeros in its tail change nothing.

// zeroedTails lists the zeroed tails of a file whose pages may still be in the kernel.
type zeroedTails struct {
	mu   sync.Mutex
	list []*Span
}

// RestoreTails returns the bytes to store for a write-back of data at off, to a file of the given size. It calls read for
// the file's content where the kernel may have zeroed it.
func (f *File) RestoreTails(data []byte, off, size uint64, read func(dst []byte, off uint64) error) ([]byte, error) {
	written := Span{off, off + uint64(len(data))}
	for _, part := range f.tails.within(written) {
		stored := make([]byte, part.To-part.From)
		if err := read(stored, part.From); err != nil {
			return nil, err
		}
		data = bytes.Clone(data)
		fillZeros(data[part.From-off:part.To-off], stored)
	}
	if err := f.keepErased(data, off, read); err != nil {
		return nil, err
	}
	if tail := (Span{written.To, min(size, f.kernel.PageSize.Pages(written).To)}); !tail.Empty() {
		f.distrustZeros(tail) // the invalidation ends after the reply to this write-back
	}
	return data, nil
}

// fillZeros replaces each zero in dst by the byte that src has there.
func fillZeros(dst, src []byte) {
	for i, b := range dst {
		if b == 0 {
			dst[i] = src[i]
		}
	}
}

// distrustZeros invalidates the pages of tail in the background. Until then, zeros in tail are not written back.
func (f *File) distrustZeros(tail Span) Invalidation {
	pages := f.kernel.PageSize.Pages(tail) // before filled can change tail
	f.tails.add(&tail)
	invalidated := f.startInvalidation(pages)
	go func() {
		<-invalidated
		f.tails.forget(&tail)
	}()
	return invalidated
}

func (z *zeroedTails) add(tail *Span) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.list = append(z.list, tail)
}

func (z *zeroedTails) forget(tail *Span) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.list = slices.DeleteFunc(z.list, func(other *Span) bool { return other == tail })
}

// filled shortens the tails that begin in pages, because the kernel reads those again. Their later pages may still have zeros.
func (z *zeroedTails) filled(pages Span) {
	z.mu.Lock()
	defer z.mu.Unlock()
	for _, tail := range z.list {
		if pages.From <= tail.From && tail.From < pages.To {
			tail.From = pages.To
		}
	}
}

func (z *zeroedTails) within(r Span) (parts []Span) {
	z.mu.Lock()
	defer z.mu.Unlock()
	for _, tail := range z.list {
		if part := tail.intersect(r); !part.Empty() {
			parts = append(parts, part)
		}
	}
	return parts
}
