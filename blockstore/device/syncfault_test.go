package device

import (
	"bytes"
	stderrors "errors"
	"runtime"
	"testing"
)

// TestFailedSyncIsFinal: the finish of a checkpoint and the Sync of a repair meet, and the sync of a file fails for the one that comes first. The
// other, which has waited for its turn, must not take that file for durable.
func TestFailedSyncIsFinal(t *testing.T) {
	for first, name := range []string{"Sync", "finish"} {
		vol := newFakeVolume(1)
		d := mustOpen(t, t.TempDir(), vol)
		mustApply(t, d, whole(5, 0, 4, 9))
		_, finish, err := d.Checkpoint(nil)
		if err != nil {
			t.Fatal(err)
		}
		calls, other := []func() error{d.Sync, finish}, make(chan error, 1)
		vol.err, vol.ops, vol.fail = errFault, 0, 1
		vol.during = func() {
			go func() { other <- calls[1-first]() }()
			awaitMutexWaiter()
		}
		if err := calls[first](); !stderrors.Is(err, errFault) {
			t.Fatalf("%s: %v", name, err)
		}
		if err := <-other; !stderrors.Is(err, errFault) {
			t.Errorf("the call that waited for a failing %s: %v", name, err)
		}
		d.Close()
		if index, _ := mustOpen(t, d.status.Dir, vol).Meta(); index != 0 {
			t.Errorf("after a failing %s there is a checkpoint at %d of blocks that were never synced", name, index)
		}
	}
}

// awaitMutexWaiter returns once some goroutine waits for a mutex, which synctest.Wait cannot tell.
func awaitMutexWaiter() {
	stacks := make([]byte, 1<<20)
	for !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("[sync.Mutex.Lock")) {
		runtime.Gosched()
	}
}
