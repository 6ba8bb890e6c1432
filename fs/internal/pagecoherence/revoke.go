package pagecoherence

import (
	"time"

	"golang.org/x/sys/unix"

	"dfs/lockserver"
)

const (
	// openRounds bounds the rounds of invalidation during which every request is still admitted.
	openRounds = 3
	// busyRounds is the number of rounds after which Drain pauses between two rounds.
	busyRounds = 64
	// fillGrace is how long freshly filled pages are left to the task that asked for them. A task that finds its page
	// invalidated asks again, and would wait for the lock each time.
	fillGrace = 400 * time.Microsecond
)

// BeginRevoke starts a revoke down to the mode to, while pins are still handed out. From now on replies are not
// cacheable, and requests that the held mode allows are admitted without a pin. Invalidate must follow.
func (f *File) BeginRevoke(to lockserver.Mode) {
	f.gate.revoking.Store(true)
	f.gate.prepared.Store(1 + uint32(to))
	f.gate.openAll()
}

// Invalidate removes the pages and names that the mode to does not cover. Clean pages and names stay valid under Shared.
func (f *File) Invalidate(to lockserver.Mode) {
	if f.kernel.Invalidator == nil {
		return
	}
	if f.pages.Load() && f.losesPages(to) {
		f.awaitFillGrace()
		f.InvalidatePages(WholeFile, 0)
		f.pages.Store(false)
	}
	if to == lockserver.None {
		f.invalidateNames(f.names.Swap(false))
	}
}

// Drain runs when no pin is left. It invalidates what requests have left in the kernel since BeginRevoke, until no
// request runs any more and the kernel has applied their replies. BeginRevoke is optional.
func (f *File) Drain(to lockserver.Mode) {
	g := &f.gate
	g.revoking.Store(true)
	g.openAll()
	// A revoke to None can overtake a revoke to Shared between BeginRevoke and Drain.
	if p := g.prepared.Load(); p == 0 || p > 1+uint32(to) {
		f.Invalidate(to)
	}
	for range openRounds {
		served := g.takeServed()
		if len(served) == 0 {
			break
		}
		f.invalidateServed(to, served)
	}
	deadline := time.Now().Add(replyWait)
	for round := 0; ; round++ {
		g.closeAndDrain()
		if to == lockserver.None {
			f.drainReplies(deadline)
		}
		if f.awaitGapWrite(deadline) {
			continue
		}
		served := g.reopenForServed()
		if len(served) == 0 {
			break
		}
		f.invalidateServed(to, served)
		if round > busyRounds {
			time.Sleep(time.Millisecond) // lets a task in a tight loop move on to other pages
		}
	}
	if to == lockserver.None {
		f.markOverdue()
		f.fills.forget()
		f.size.revoked()
		f.invalidateNames(false) // renames may have moved names here since Invalidate
	}
}

// EndRevoke runs after the file's changes are durable, and before the lock is released.
func (f *File) EndRevoke(to lockserver.Mode) {
	if to == lockserver.None {
		if inv := f.kernel.Invalidator; inv != nil && f.attrs.Load() {
			inv.DropAttr(f.ino)
		}
		f.attrState.revoked()
		f.attrs.Store(false)
		f.pages.Store(false)
		f.names.Store(false)
	}
	f.ownWrites.revoked(to == lockserver.None)
	f.gate.held.Store(uint32(to))
	f.gate.revoking.Store(false)
	f.gate.prepared.Store(0)
}

func (f *File) losesPages(to lockserver.Mode) bool {
	return to == lockserver.None || f.kernel.MayDirty(f.ino)
}

func (f *File) invalidateServed(to lockserver.Mode, served []Span) {
	if f.kernel.Invalidator == nil {
		return
	}
	if !f.losesPages(to) {
		f.pages.Store(true) // Invalidate may have cleared the flag before these pages came
		return
	}
	for _, r := range served {
		f.InvalidatePages(r, 0)
	}
}

func (f *File) invalidateNames(handedOut bool) {
	if inv := f.kernel.Invalidator; inv != nil && (f.renamed.Swap(false) || handedOut) {
		inv.DropNames(f.ino)
	}
}

// awaitFillGrace uses nanosleep, because time.Sleep takes at least a millisecond in an idle process.
func (f *File) awaitFillGrace() {
	if left := fillGrace - time.Since(time.Unix(0, f.fills.last.Load())); left > 0 && left <= fillGrace {
		ts := unix.NsecToTimespec(int64(left))
		_ = unix.Nanosleep(&ts, nil) // an interrupted sleep only shortens the grace
	}
}
