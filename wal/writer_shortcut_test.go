package wal

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/errors"
)

// heldShortcut waits for the outcome of each try.
type heldShortcut struct {
	records  chan []byte
	outcomes chan bool
}

const shortcutIndex = 5

func withShortcut(t *testing.T, opt Options, test func(*testing.T, *Writer, *heldSink, heldShortcut)) {
	synctest.Test(t, func(t *testing.T) {
		sink, held := &heldSink{}, heldShortcut{make(chan []byte, 1), make(chan bool)}
		opt.Shortcut = func(record []byte) (uint64, bool) {
			held.records <- slices.Clone(record)
			return shortcutIndex, <-held.outcomes
		}
		test(t, newTestWriter(t, sink, opt), sink, held)
	})
}

func startFlush(ctx context.Context, w *Writer) chan error {
	done := start(func() error { return w.Flush(ctx, 0) })
	synctest.Wait()
	return done
}

// firstBlock returns the block of a record's first write.
func firstBlock(t *testing.T, record []byte) uint64 {
	t.Helper()
	decoded, err := DecodeRecord(record)
	if err != nil {
		t.Fatal(err)
	}
	return decoded.Ranges[0].Addr.Block
}

func TestALoneFlushTakesTheShortcut(t *testing.T) {
	var notified []Gen
	opt := Options{OnDurable: func(gen Gen) { notified = append(notified, gen) }}
	withShortcut(t, opt, func(t *testing.T, w *Writer, sink *heldSink, held heldShortcut) {
		for block := range uint64(3) {
			gen := put(t, w, block, 100)
			flush := startFlush(t.Context(), w)
			if firstBlock(t, <-held.records) != block || !pending(flush) || w.Durable() == gen {
				t.Fatalf("record %d is wrong, or counts as durable before its reply", gen)
			}
			held.outcomes <- true
			if err := <-flush; err != nil || w.Durable() != gen || w.LastIndex() != shortcutIndex {
				t.Fatalf("%v; generation %d is durable at index %d", err, w.Durable(), w.LastIndex())
			}
		}
		if stats := w.Stats(); sink.count() != 0 || stats.PendingBytes != 0 || !slices.Equal(notified, []Gen{1, 2, 3}) {
			t.Errorf("%d records took the sink; OnDurable got %v; %+v", sink.count(), notified, stats)
		}
	})
}

func TestNoRecordOvertakesTheShortcut(t *testing.T) {
	for succeeds, wantBlocks := range map[bool][]uint64{true: {2}, false: {1, 2}} {
		withShortcut(t, Options{FlushesInFlight: 2}, func(t *testing.T, w *Writer, sink *heldSink, held heldShortcut) {
			put(t, w, 1, 100)
			first := startFlush(t.Context(), w)
			put(t, w, 2, 100)
			second := startFlush(t.Context(), w)
			time.Sleep(time.Minute)
			if sink.count() != 0 {
				t.Fatal("the second record was submitted during the try")
			}
			held.outcomes <- succeeds
			if pending(first) == succeeds || !pending(second) {
				t.Fatalf("success %v: the wrong Flush has returned", succeeds)
			}
			var blocks []uint64
			for _, record := range sink.records {
				blocks = append(blocks, firstBlock(t, record))
			}
			if !slices.Equal(blocks, wantBlocks) {
				t.Fatalf("success %v: the sink got the blocks %v", succeeds, blocks)
			}
			sink.answer(len(blocks), nil)
			if first, second := <-first, <-second; first != nil || second != nil {
				t.Error(first, second)
			}
		})
	}
}

func TestOtherFlushesLeaveTheShortcut(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *Writer){
		"a large record": func(t *testing.T, w *Writer) {
			for block := range uint64(shortcutBytesMax/BlockSize + 1) {
				put(t, w, block, BlockSize)
			}
		},
		"behind a record in flight": func(t *testing.T, w *Writer) {
			put(t, w, 1, 100)
			time.Sleep(time.Minute)
			put(t, w, 2, 100)
		},
	} {
		withShortcut(t, Options{}, func(t *testing.T, w *Writer, sink *heldSink, held heldShortcut) {
			prepare(t, w)
			startFlush(t.Context(), w)
			if len(held.records) != 0 || sink.count() != 1 {
				t.Errorf("%s: %d tries, and %d records in the sink", name, len(held.records), sink.count())
				close(held.outcomes)
			}
		})
	}
}

func TestFlushesEndAroundAStuckShortcut(t *testing.T) {
	withShortcut(t, Options{}, func(t *testing.T, w *Writer, sink *heldSink, held heldShortcut) {
		ctx, cancel := context.WithCancel(t.Context())
		put(t, w, 1, 100)
		trying, other := startFlush(ctx, w), startFlush(ctx, w)
		cancel()
		if err := <-other; err != context.Canceled {
			t.Errorf("the other Flush: %v", err)
		}
		held.outcomes <- false
		if err := <-trying; err != context.Canceled || sink.count() != 1 {
			t.Errorf("%v, with %d records in the sink", err, sink.count())
		}
	})
}

func TestCloseDuringAShortcut(t *testing.T) {
	withShortcut(t, Options{}, func(t *testing.T, w *Writer, sink *heldSink, held heldShortcut) {
		put(t, w, 1, 100)
		flush := startFlush(t.Context(), w)
		if err := w.Close(); !errors.Is(err, errors.KindIO) {
			t.Errorf("Close: %v", err)
		}
		held.outcomes <- false
		if err := <-flush; !errors.Is(err, errors.KindUnavailable) || sink.count() != 0 {
			t.Errorf("Flush: %v, with %d records in the sink", err, sink.count())
		}
	})
}

// The goroutine still watches after the lone commits, so the last Commit does not wake it.
func TestIdleFlushAfterLoneCommits(t *testing.T) {
	withShortcut(t, Options{IdleFlush: testIdleFlush}, func(t *testing.T, w *Writer, sink *heldSink, held heldShortcut) {
		for i := range 2 * int(testIdleFlush/time.Millisecond) {
			put(t, w, 1, 100)
			flush := startFlush(t.Context(), w)
			<-held.records
			held.outcomes <- true
			if err := <-flush; err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Duration(i) * time.Millisecond)
			put(t, w, 2, 100)
			time.Sleep(testIdleFlush)
			if synctest.Wait(); sink.count() != i+1 {
				t.Fatalf("a change %d ms after a lone commit was not sealed in time", i)
			}
			sink.answer(1, nil)
		}
	})
}

func TestAGroupCommitLeavesTheShortcut(t *testing.T) {
	withShortcut(t, Options{}, func(t *testing.T, w *Writer, sink *heldSink, held heldShortcut) {
		w.mu.Lock()
		w.gather.committed(2, time.Millisecond, time.Now()) // as after a commit of two tasks
		w.mu.Unlock()
		for block := range uint64(2) {
			put(t, w, block, 100)
			startFlush(t.Context(), w)
		}
		if len(held.records) != 0 || sink.count() != 1 {
			t.Errorf("%d tries, and %d records in the sink", len(held.records), sink.count())
			close(held.outcomes)
		}
	})
}
