package procfs

import (
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// TestSyscallOfRunningTask: Syscall waits until a task that is still running has gone to sleep.
func TestSyscallOfRunningTask(t *testing.T) {
	for end := time.Now().Add(time.Minute); ; {
		var seen atomic.Bool
		tid := make(chan int, 1)
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			tid <- unix.Gettid()
			for began := time.Now(); time.Since(began) < 50*time.Millisecond; {
			}
			for ts := unix.NsecToTimespec(int64(100 * time.Millisecond)); !seen.Load(); {
				_ = unix.Nanosleep(&ts, nil)
			}
		}()
		call, ok := Task{PID: uint32(<-tid)}.Syscall()
		seen.Store(true)
		if ok && call.Number == unix.SYS_NANOSLEEP {
			return
		}
		if call.Number != unix.SYS_FUTEX || time.Now().After(end) { // in futex(2), the Go runtime has preempted it
			t.Fatalf("call %d, %v", call.Number, ok)
		}
	}
}

func TestPathAt(t *testing.T) {
	self := Task{PID: uint32(os.Getpid())}
	long := make([]byte, 3*4096)
	for i := range long {
		long[i] = 'x'
	}
	for _, end := range []int{1, 100, 4000, 4095} {
		long[end] = 0
		if got := self.pathAt(uint64(uintptr(unsafe.Pointer(&long[0])))); got != string(long[:end]) {
			t.Errorf("a string of %d bytes is read as %d", end, len(got))
		}
		long[end] = 'x'
	}
	if got := self.pathAt(uint64(uintptr(unsafe.Pointer(&long[0])))); got != "" {
		t.Errorf("a string without end is read as %d bytes", len(got))
	}
}
