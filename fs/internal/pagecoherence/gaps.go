package pagecoherence

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"dfs/internal/base/lineage"
	"dfs/internal/base/retry"
)

// This file keeps the zeros out of the file with which the kernel fills the gap between its size and a buffered write:
//
//  1. A READ has the last page locked, and waits for the lock. Another mount extends the file.
//  2. A task writes beyond the kernel's size. fuse_perform_write notes that size, and waits for the page.
//  3. The READ raises the size and fills the page. The task zeroes the page from the size that it has noted.
//  4. A mapping dirties the page, and the kernel writes the zeros back.
//
// Only the WRITE of step 2 shows that the zeros are the kernel's, because a program may store zeros too. If the WRITE comes
// before step 4, the zeros are distrusted (tails.go). But the task may still wait for a CPU, or for that very write-back.
// So a write-back keeps the bytes that it erases, and the WRITE restores them. A revoke waits for that, up to replyWait.

// erasedMax bounds the pages whose erased bytes are kept. The kernel zeroes only the two pages at the ends of a gap, and
// removes the others. So further zeros are a program's.
const erasedMax = 8

// gapState has what a buffered write that is still in the kernel may zero, or has zeroed.
type gapState struct {
	mu        sync.Mutex
	lastRaise fill       // the bytes by which the size was last raised
	exposed   []exposure // of the last replyWait, oldest first
	erased    []Erased
}

// exposure is the bytes by which the size was raised while a READ had pages locked.
type exposure struct {
	fill
	reader uint32 // a thread
}

// Erased is a part of a page as it was before a write-back put zeros into it.
type Erased struct {
	Off  uint64
	Data []byte
}

// Restore fills the zeros in now, which is the file's present content at e.Off.
func (e Erased) Restore(now []byte) { fillZeros(now, e.Data) }

func (e Erased) span() Span { return Span{e.Off, e.Off + uint64(len(e.Data))} }

func (g *gapState) raised(added Span) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastRaise = fill{added, time.Now()}
}

// filled notes a READ. If it has arrived after the raise, no task that knows the old size can be waiting for it.
func (g *gapState) filled(reader uint32, arrived time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.lastRaise.at.Before(arrived) {
		g.expireLocked()
		g.exposed = append(g.exposed, exposure{g.lastRaise, reader})
	}
}

// reset is for the moment at which the kernel unlocks its inode. The next write notes the present size.
func (g *gapState) reset() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lastRaise = fill{}
	g.exposed, g.erased = nil, nil
}

// expireLocked returns the range that covers the remaining exposures.
func (g *gapState) expireLocked() Span {
	g.exposed = slices.DeleteFunc(g.exposed, func(e exposure) bool { return time.Since(e.at) > replyWait })
	var all fill
	for _, e := range g.exposed {
		all.merge(e.fill)
	}
	g.erased = slices.DeleteFunc(g.erased, func(e Erased) bool { return e.span().intersect(all.Span).Empty() })
	return all.Span
}

// state returns the exposed range, and the number of pages with erased bytes.
func (g *gapState) state() (exposed Span, erased int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	exposed = g.expireLocked()
	return exposed, len(g.erased)
}

// keepErased precedes a write-back of data at off. The caller holds the file's lock.
func (f *File) keepErased(data []byte, off uint64, read func(dst []byte, off uint64) error) error {
	g := &f.gaps
	exposed, count := g.state()
	for rest := exposed.intersect(Span{off, off + uint64(len(data))}); !rest.Empty() && count < erasedMax; {
		part := rest.intersect(f.kernel.PageSize.Pages(Span{rest.From, rest.From + 1}))
		rest.From = part.To
		written := data[part.From-off : part.To-off]
		stored := make([]byte, len(written))
		if err := read(stored, part.From); err != nil {
			return err
		}
		restored := bytes.Clone(written)
		fillZeros(restored, stored)
		if !bytes.Equal(restored, written) {
			g.mu.Lock()
			g.erased = append(g.erased, Erased{part.From, stored})
			g.mu.Unlock()
			count++
		}
	}
	return nil
}

// DistrustGap finds the bytes that the kernel may have zeroed before it sent w. Overtaken then includes their pages, and
// w.Erased has those that are zeros in the file already. The caller holds the file's lock.
func (f *File) DistrustGap(ctx context.Context, w *Write) {
	if w.direct || !w.gap.Empty() {
		return
	}
	w.gap, w.Erased = f.gaps.before(w, lineage.ThreadOf(ctx))
	if !w.gap.Empty() {
		f.distrustZeros(w.gap)
	}
}

// before returns the exposed bytes before w, and the erased ones among them, newest first.
func (g *gapState) before(w *Write, writer uint32) (gap Span, erased []Erased) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expireLocked()
	var all fill
	for _, e := range g.exposed {
		if writer != 0 && e.reader == writer { // it has begun its write after this raise and the earlier ones
			all = fill{}
		} else if !e.at.After(w.arrived) {
			all.merge(e.fill)
		}
	}
	gap = all.intersect(Span{0, w.offset})
	for _, e := range slices.Backward(g.erased) {
		if part := e.span().intersect(gap); !part.Empty() {
			erased = append(erased, Erased{part.From, e.Data[part.From-e.Off : part.To-e.Off]})
		}
	}
	return gap, erased
}

// awaitGapWrite admits requests until no erased bytes wait for a write, or until deadline. It reports whether it has waited.
func (f *File) awaitGapWrite(deadline time.Time) (hasWaited bool) {
	backoff := retry.Backoff{Min: receiptPollMin, Max: receiptPollMax}
	for {
		if _, erased := f.gaps.state(); erased == 0 || time.Now().After(deadline) {
			return hasWaited
		}
		hasWaited = true
		f.gate.openAll()
		time.Sleep(backoff.Next())
	}
}
