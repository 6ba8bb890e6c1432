package fs

import (
	"context"
	"maps"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dfs/fs/internal/pagecoherence"
	"dfs/fs/receipt"
)

// inStateFor returns the context of a request whose reply is in a state for d, and applied from then on.
func inStateFor(state receipt.State, d time.Duration) context.Context {
	until := time.Now().Add(d)
	return context.WithValue(ctx, receipt.Key{}, receipt.Receipt(func() receipt.State {
		if time.Now().Before(until) {
			return state
		}
		return receipt.Applied
	}))
}

// starvedFor returns the context of a request whose task gets no CPU for d.
func starvedFor(d time.Duration) context.Context { return inStateFor(receipt.Pending, d) }

// replyKernel records the notifications about one file.
type replyKernel struct {
	usualKernel
	mu       sync.Mutex
	raised   []uint64
	dropped  []pagecoherence.Span // To is 0 for a range that reaches to the end
	discards int
}

func (*replyKernel) DropAttr(Ino)  {}
func (*replyKernel) DropNames(Ino) {}

func (k *replyKernel) RaiseSize(_ Ino, size uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.raised = append(k.raised, size)
}

func (k *replyKernel) DropData(_ Ino, off, length uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	span := pagecoherence.Span{From: off}
	if length > 0 {
		span.To = off + length
	}
	k.dropped = append(k.dropped, span)
}

func (k *replyKernel) Knows(Ino) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.discards++
	return true
}

var byKernel = &Caller{Kernel: true}

// openFile is a file of 10 bytes that a kernel has open, and that another mount writes.
type openFile struct {
	*mount
	kernel      replyKernel
	other       *mount
	ino         Ino
	here, there Handle
}

func withOpenFile(t *testing.T, test func(t *testing.T, f *openFile)) {
	synctest.Test(t, func(t *testing.T) {
		w, f := newWorld(t, 1<<16), &openFile{}
		f.mount, f.other = w.mount(Options{Invalidator: &f.kernel}), w.mount(Options{})
		f.ino, f.there = f.other.create(RootIno, "f")
		f.other.write(f.there, "0123456789", 0)
		var err error
		f.here, _, err = f.Open(ctx, byKernel, f.ino, syscall.O_RDWR)
		f.must(err)
		test(t, f)
	})
}

// grow makes the other mount extend the file to size, and returns how long that took.
func (f *openFile) grow(size uint64) time.Duration {
	began := time.Now()
	f.other.write(f.there, "x", size-1)
	return time.Since(began)
}

func (f *openFile) expectRaised(want ...uint64) {
	f.t.Helper()
	if !slices.Equal(f.kernel.raised, want) {
		f.t.Errorf("raised the size to %v, want %v", f.kernel.raised, want)
	}
}

// expectDropped checks the pages that are invalidated during step.
func (f *openFile) expectDropped(step func(), want ...pagecoherence.Span) {
	f.t.Helper()
	take := func() (dropped []pagecoherence.Span) {
		f.kernel.mu.Lock()
		defer f.kernel.mu.Unlock()
		dropped, f.kernel.dropped = f.kernel.dropped, nil
		return dropped
	}
	take()
	step()
	if got := take(); !slices.Equal(got, want) {
		f.t.Errorf("invalidated %v, want %v", got, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// forcedCalls are the requests whose replies the kernel applies however old they are.
var forcedCalls = map[string]func(ctx context.Context, f *openFile) error{
	"chmod": func(ctx context.Context, f *openFile) error {
		return errorOf(f.SetAttr(ctx, byKernel, f.ino, 0, SetAttr{Mode: new(uint32(0o600))}))
	},
	"growing truncation": func(ctx context.Context, f *openFile) error {
		return errorOf(f.SetAttr(ctx, byKernel, f.ino, f.here, SetAttr{Size: new(uint64(30))}))
	},
	"fallocate": func(ctx context.Context, f *openFile) error { return f.Allocate(ctx, nil, f.here, 0, 30, 0) },
	"link": func(ctx context.Context, f *openFile) error {
		return errorOf(f.Link(ctx, byKernel, f.ino, RootIno, "g"))
	},
	"create of an existing name": func(ctx context.Context, f *openFile) error {
		_, _, _, err := f.Create(ctx, byKernel, RootIno, "f", 0o600, syscall.O_RDWR)
		return err
	},
}

func TestRepliesRaiseTheSizeFirst(t *testing.T) {
	calls := map[string]func(ctx context.Context, f *openFile) error{
		"fill": func(ctx context.Context, f *openFile) error {
			return errorOf(f.Read(ctx, f.here, make([]byte, 4096), 0, ReadOptions{}))
		},
		"getattr": func(ctx context.Context, f *openFile) error { return errorOf(f.GetAttr(ctx, byKernel, f.ino)) },
	}
	maps.Copy(calls, forcedCalls)
	for name, call := range calls {
		for size, want := range map[uint64][]uint64{10: nil, 20: {20}} {
			t.Run(name, func(t *testing.T) {
				withOpenFile(t, func(_ *testing.T, f *openFile) {
					f.grow(size)
					f.must(call(ctx, f))
					f.read(f.here, 4096, 0)
					f.expectRaised(want...)
				})
			})
		}
	}
}

// A LOOKUP may lack the lock, so its size may be too large for a raise.
func TestLookupBringsNoNewSizeOfAnOpenFile(t *testing.T) {
	for size, discards := range map[uint64]int{10: 0, 20: 1} {
		withOpenFile(t, func(t *testing.T, f *openFile) {
			f.grow(size)
			f.kernel.discards = 0
			f.lookup(RootIno, "f")
			f.expectRaised()
			if f.kernel.discards != discards {
				t.Errorf("size %d: %d replies were discarded, want %d", size, f.kernel.discards, discards)
			}
		})
	}
}

// A discard would also hit the replies that bring a reader the smaller size, and the reader would get zeros.
func TestLookupOfAShrunkFileDiscardsNothing(t *testing.T) {
	const starved = 500 * time.Millisecond
	for name, lookUp := range map[string]func(ctx context.Context, f *openFile) error{
		"under the lock": func(ctx context.Context, f *openFile) error { return errorOf(f.Lookup(ctx, byKernel, RootIno, "f")) },
		"overtaken by the lock": func(ctx context.Context, f *openFile) error {
			return errorOf(f.cur.Load().childLoose(ctx, entryAt{uint64(RootIno), "f"}, uint64(f.ino), 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withOpenFile(t, func(t *testing.T, f *openFile) {
				f.must(errorOf(f.other.SetAttr(ctx, root, f.ino, 0, SetAttr{Size: new(uint64(3))})))
				f.must(errorOf(f.GetAttr(ctx, &Caller{Kernel: true, UsesSize: true}, f.ino)))
				f.must(lookUp(starvedFor(starved), f))
				if f.kernel.discards != 0 {
					t.Error("the kernel was made to discard the reader's size")
				}
				if took := f.grow(100); took < starved {
					t.Errorf("the file has grown after %v, so the late reply may cut its pages", took)
				}
			})
		})
	}
}

func TestUnlockedLookupOfAShrunkFileIsDiscarded(t *testing.T) {
	withOpenFile(t, func(t *testing.T, f *openFile) {
		f.must(errorOf(f.other.SetAttr(ctx, root, f.ino, 0, SetAttr{Size: new(uint64(3))})))
		f.other.leave(RootIno)
		f.lookup(RootIno, "f")
		if f.kernel.discards != 1 {
			t.Errorf("%d discards of a size that may be old, want 1", f.kernel.discards)
		}
		f.other.mustReturn()
	})
}

func TestLookupOfAnOpenDirectoryIsKept(t *testing.T) {
	withOpenFile(t, func(t *testing.T, f *openFile) {
		dir := f.mustEntry(f.Mkdir(ctx, byKernel, RootIno, "d", 0o755))
		f.must(errorOf(f.OpenDir(ctx, byKernel, dir)))
		f.must(errorOf(f.GetAttr(ctx, byKernel, dir)))
		f.kernel.discards = 0
		f.lookup(RootIno, "d")
		if f.kernel.discards != 0 {
			t.Error("the reply was discarded, although a directory has no pages to cut")
		}
	})
}

// The kernel takes the size of a long write at its end. A read meanwhile must get the other mount's bytes.
func TestWriteAfterGrowthStillNeedsARaise(t *testing.T) {
	withOpenFile(t, func(_ *testing.T, f *openFile) {
		f.grow(20)
		f.write(f.here, "first piece", 20)
		f.read(f.here, 4096, 0)
		f.expectRaised(31)
	})
}

// The kernel sets the size to 0 once more before an open with O_TRUNC returns, whatever was written meanwhile.
func TestTruncatingOpenKeepsTheSizeInDoubt(t *testing.T) {
	withOpenFile(t, func(_ *testing.T, f *openFile) {
		opening, _, err := f.Open(ctx, byKernel, f.ino, syscall.O_WRONLY|syscall.O_TRUNC)
		f.must(err)
		f.write(f.here, "early", 0)
		f.read(f.here, 4096, 0)
		f.read(f.here, 4096, 0)
		f.expectRaised(5, 5)
		f.must(f.Release(ctx, opening))
		f.read(f.here, 4096, 0)
		f.read(f.here, 4096, 0)
		f.expectRaised(5, 5, 5)
	})
}

func TestStatRemovesThePageOfItsRaise(t *testing.T) {
	withOpenFile(t, func(_ *testing.T, f *openFile) {
		stat := func() { f.must(errorOf(f.GetAttr(ctx, byKernel, f.ino))) }
		f.grow(5000)
		f.expectDropped(stat, pagecoherence.Span{From: 4999})
		f.expectDropped(stat)
	})
}

// countingReceipts counts the receipts that a request issues.
type countingReceipts struct {
	context.Context
	issued int
}

func (c *countingReceipts) Value(key any) any {
	if key == (receipt.Key{}) {
		c.issued++
	}
	return c.Context.Value(key)
}

// A revoke would wait for an earlier receipt, while the request waits for that revoke.
func TestCreateIssuesItsReceiptUnderItsLastLock(t *testing.T) {
	withOpenFile(t, func(t *testing.T, f *openFile) {
		request := &countingReceipts{Context: ctx}
		_, _, _, err := f.Create(request, byKernel, RootIno, "f", 0o600, syscall.O_RDWR|syscall.O_TRUNC)
		if err != nil || request.issued != 1 {
			t.Errorf("%v, with %d receipts", err, request.issued)
		}
	})
}

func TestOwnChangesRaiseNothing(t *testing.T) {
	withOpenFile(t, func(_ *testing.T, f *openFile) {
		f.write(f.here, "more", 10)
		f.must(forcedCalls["chmod"](ctx, f))
		f.read(f.here, 4096, 0)
		f.expectRaised()

		f.grow(20) // a stat raises the size although this mount has just changed the mode
		f.must(errorOf(f.GetAttr(ctx, byKernel, f.ino)))
		f.expectRaised(20)
	})
}

func TestRevokeWaitsForAForcedReply(t *testing.T) {
	calls := map[string]func(ctx context.Context, f *openFile) error{
		"O_TRUNC": func(ctx context.Context, f *openFile) error {
			_, _, err := f.Open(ctx, byKernel, f.ino, syscall.O_RDWR|syscall.O_TRUNC)
			return err
		},
	}
	maps.Copy(calls, forcedCalls)
	const starved = 500 * time.Millisecond
	for name, call := range calls {
		t.Run(name, func(t *testing.T) {
			withOpenFile(t, func(t *testing.T, f *openFile) {
				f.must(call(starvedFor(starved), f))
				if took := f.grow(100); took < starved || took > starved+100*time.Millisecond {
					t.Errorf("the other mount has waited for %v, want %v", took, starved)
				}
			})
		})
	}
}

// A task that never gets a CPU delays another mount once, for a second. The reads of its own mount wait for it.
func TestOverdueReplyDelaysOnlyItsOwnMount(t *testing.T) {
	const starved = 20 * time.Second
	for name, read := range map[string]func(f *openFile){
		"fill":    func(f *openFile) { f.read(f.here, 4096, 0) },
		"getattr": func(f *openFile) { f.must(errorOf(f.GetAttr(ctx, &Caller{Kernel: true, UsesSize: true}, f.ino))) },
	} {
		t.Run(name, func(t *testing.T) {
			withOpenFile(t, func(t *testing.T, f *openFile) {
				began := time.Now()
				f.must(forcedCalls["chmod"](starvedFor(starved), f))
				first := f.grow(20)
				f.must(forcedCalls["link"](ctx, f)) // raises the size, but the late reply will lower it again
				var reader sync.WaitGroup
				reader.Go(func() { read(f) })
				synctest.Wait()
				if second := f.grow(20); first > 1100*time.Millisecond || second > 100*time.Millisecond {
					t.Errorf("the other mount has waited for %v, and then for %v", first, second)
				}
				reader.Wait()
				if took := time.Since(began); took < starved {
					t.Errorf("the read has ended after %v, before the reply was applied", took)
				}
				f.expectRaised(20, 20)
			})
		})
	}
}

// A truncating task may wait for the page of a READ that waits for the revoke. That READ must not get newer bytes.
func TestRevokeServesTheReadThatBlocksATruncation(t *testing.T) {
	withOpenFile(t, func(t *testing.T, f *openFile) {
		f.must(forcedCalls["growing truncation"](inStateFor(receipt.Blocked, time.Second), f))
		var writer sync.WaitGroup
		writer.Go(func() { f.grow(100) })
		for !f.nodeOf(f.ino).kernel.Revoking() {
			time.Sleep(100 * time.Microsecond)
		}
		time.Sleep(5 * time.Millisecond) // the gate has closed by now
		if got := f.read(f.here, 4096, 0); len(got) != 30 {
			t.Errorf("the READ has got %d bytes, want the 30 of the truncation", len(got))
		}
		writer.Wait()
		// The task has outlasted the revoke, so it may have zeroed newer bytes.
		f.expectDropped(func() { time.Sleep(2 * time.Second) }, pagecoherence.Span{})
	})
}

func TestRepliesAreDiscardedDuringAnUnlink(t *testing.T) {
	withOpenFile(t, func(t *testing.T, f *openFile) {
		discardsOfStat := func() int {
			before := f.kernel.discards
			f.must(errorOf(f.GetAttr(ctx, byKernel, f.ino)))
			return f.kernel.discards - before
		}
		f.must(forcedCalls["link"](ctx, f))
		f.must(f.Unlink(starvedFor(time.Second), byKernel, RootIno, "g"))
		if discardsOfStat() != 1 {
			t.Error("the kernel may take the new link count before it has applied the unlink")
		}
		time.Sleep(time.Second)
		if discardsOfStat() != 0 {
			t.Error("replies are still discarded after the unlink")
		}
	})
}

// The kernel sends a write by its old size, and a fill raises that size before the write arrives.
func TestFillOvertakesAWriteBeyondTheEnd(t *testing.T) {
	for name, c := range map[string]struct {
		off   uint64
		kind  IOKind
		atEnd bool
		want  []pagecoherence.Span
	}{
		"an append lands in a cached page": {10, IODirect, true, []pagecoherence.Span{{From: 4096, To: 8192}}},
		// One invalidation precedes the write. The other ends the distrust of the zeros, and may wait for locked pages.
		"the kernel zeroes the gap": {9000, IOPages, false, []pagecoherence.Span{{From: 0, To: 8192}, {From: 0, To: 8192}}},
	} {
		t.Run(name, func(t *testing.T) {
			withOpenFile(t, func(_ *testing.T, f *openFile) {
				f.grow(5000)
				f.read(f.here, 8192, 0)
				write := func() {
					f.must(errorOf(f.Write(ctx, f.here, []byte("new"), c.off, WriteOptions{Kind: c.kind, Position: AtEndIf(c.atEnd)})))
					synctest.Wait()
				}
				f.expectDropped(write, c.want...)
			})
		})
	}
}
