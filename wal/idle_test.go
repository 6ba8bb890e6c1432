package wal

import (
	"testing"
	"testing/synctest"
	"time"
)

const testIdleFlush = 50 * time.Millisecond

// TestIdleFlush: the last commit of a burst reaches the sink within IdleFlush, however long the burst was.
func TestIdleFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestWriter(t, &heldSink{auto: true}, Options{IdleFlush: testIdleFlush})
		for commits := 1; commits <= 60; commits++ {
			var last Gen
			for range commits {
				time.Sleep(time.Millisecond)
				last = put(t, w, 1, 10)
			}
			time.Sleep(testIdleFlush)
			synctest.Wait()
			if w.Durable() != last {
				t.Fatalf("after %d commits and a pause: generation %d is durable, want %d", commits, w.Durable(), last)
			}
		}
	})
}

// TestIdleFlushSparesBusyWriter: steady commits make no more records than FlushAfter asks for.
func TestIdleFlushSparesBusyWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestWriter(t, &heldSink{auto: true}, Options{IdleFlush: testIdleFlush})
		for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(testIdleFlush/2 - time.Millisecond) {
			put(t, w, 1, 10)
		}
		if s := w.Stats(); s.SealedIdle != 0 || s.Records == 0 || s.Records > 10 {
			t.Errorf("%d records in 10 s, %d of them sealed as idle", s.Records, s.SealedIdle)
		}
	})
}

// TestIdleWriterSleeps: a Writer with nothing dirty sets no short timer.
func TestIdleWriterSleeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestWriter(t, &heldSink{auto: true}, Options{IdleFlush: testIdleFlush})
		put(t, w, 1, 10)
		time.Sleep(2 * testIdleFlush)
		if next, more := w.step(); more || next < time.Hour {
			t.Errorf("the next step is in %v (at once: %v)", next, more)
		}
	})
}

// TestIdleFlushAwaitsAnExpectedCommit: the flush is only put off, also if that commit never comes.
func TestIdleFlushAwaitsAnExpectedCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const within = 4 * testIdleFlush
		w := newTestWriter(t, &heldSink{auto: true}, Options{IdleFlush: testIdleFlush})
		gen := put(t, w, 1, 10)
		w.Expect(within)
		time.Sleep(within - time.Millisecond)
		if w.Durable() == gen {
			t.Fatal("the record was sealed while a commit was expected")
		}
		time.Sleep(testIdleFlush)
		if w.Durable() != gen {
			t.Error("the record still waits for the commit that was expected")
		}
	})
}
