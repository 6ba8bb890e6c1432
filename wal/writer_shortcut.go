package wal

import (
	"time"

	"dfs/internal/base/progress"
)

// shortcutBytesMax is the largest record that takes the shortcut. It leaves room in a message of 64 KiB.
const shortcutBytesMax = 60 << 10

// For dfs's own packages: Equip names the link to the sink, and the sink's blockio.Shortcut, which may be nil.
//
// The queue then starts small, and stays so while the link is slow. Flushes overlap on a long link. A Flush that has
// the log to itself commits its record through the shortcut, so it may notice the end of its context late.
func (w *Writer) Equip(link progress.Link, shortcut func(record []byte) (index uint64, ok bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gate.pace.link = link
	w.shortcut = shortcut
}

// mayCommitItself reports whether a Flush of the running transaction may take the shortcut. Called with mu held.
func (w *Writer) mayCommitItself() bool {
	isAlone := w.gather.waiting == 1 && w.notified == w.gen-1 && !w.committing
	isSmall := w.running.size() <= shortcutBytesMax
	return w.shortcut != nil && isAlone && isSmall && w.gather.delay(time.Now()) <= 0
}

// commitItself seals the running transaction and commits it on the calling goroutine. If the shortcut fails, the record
// goes to the sink. Later records stay in the queue until then, so none overtakes this one.
//
// Called with mu held, which it releases meanwhile.
func (w *Writer) commitItself() {
	w.committing = true
	w.seal(&w.stats.SealedWanted)
	s, commit := w.queue[0], w.shortcut
	w.queue = nil
	w.mu.Unlock()

	record, spare := s.finish()
	w.keepSpare(spare)
	if index, ok := commit(record); ok {
		w.acknowledge(s.flight, index, nil)
	} else if w.Err() == nil {
		w.submit(record, s.flight)
	}

	w.mu.Lock()
	w.committing = false
	if len(w.queue) > 0 {
		w.signal()
	}
}
