package wal

import "time"

// shortcutBytesMax is the largest record that takes the shortcut. It leaves room in a message of 64 KiB.
const shortcutBytesMax = 60 << 10

// mayCommitItself reports whether a Flush of the running transaction may take the shortcut. Called with mu held.
func (w *Writer) mayCommitItself() bool {
	isAlone := w.gather.waiting == 1 && w.notified == w.gen-1 && !w.committing
	isSmall := w.running.size() <= shortcutBytesMax
	return w.opt.Shortcut != nil && isAlone && isSmall && w.gather.delay(time.Now()) <= 0
}

// commitItself seals the running transaction and commits it on the calling goroutine. If the shortcut fails, the record
// goes to the sink. Later records stay in the queue until then, so none overtakes this one.
//
// Called with mu held, which it releases meanwhile.
func (w *Writer) commitItself() {
	w.committing = true
	w.seal(&w.stats.SealedWanted)
	s := w.queue[0]
	w.queue = nil
	w.mu.Unlock()

	record, spare := s.finish()
	w.keepSpare(spare)
	if index, ok := w.opt.Shortcut(record); ok {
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
