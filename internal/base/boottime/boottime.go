// Package boottime tells CLOCK_BOOTTIME, the clock that goes on while the machine is suspended, to those who ask at every operation.
//
// Reading it is a system call; Go reads the monotonic and the wall clock without one. Its difference to the monotonic clock changes only while
// the machine is suspended, and then that of the wall clock changes by as much. So the kernel is asked when the latter difference
// has changed, for whatever reason, and the monotonic clock serves in between. (Somebody who sets the wall clock back by just the time that
// the machine has slept, before anybody asks, is found out a second later.)
package boottime

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// exact bounds the error of Now.
	exact = time.Millisecond
	// askEvery is after how long the kernel is asked in any case: so that steps of the wall clock too small to be seen do not add up.
	askEvery = time.Second
)

// Now is the time since boot, suspends included, to within 2 ms.
func Now() time.Duration { return shared.now() }

var (
	shared = clock{read: read, boot: boot}
	start  = time.Now()
)

// clock derives the boot time from two clocks that are cheap to read.
type clock struct {
	read func() (wall, mono time.Duration) // each since some moment
	boot func() time.Duration
	last atomic.Pointer[sample]
}

// sample is the three clocks at one moment.
type sample struct{ wall, mono, boot time.Duration }

func (c *clock) now() time.Duration {
	wall, mono := c.read()
	if s := c.last.Load(); s != nil {
		gone := mono - s.mono
		if moved := wall - s.wall - gone; moved > -exact && moved < exact && gone >= 0 && gone < askEvery {
			return s.boot + gone
		}
	}
	b := c.boot()
	if _, after := c.read(); after-mono < exact { // else this thread was held up in between, and they are of different moments
		c.last.Store(&sample{wall, mono, b})
	}
	return b
}

func read() (wall, mono time.Duration) {
	now := time.Now()
	return time.Duration(now.UnixNano()), now.Sub(start)
}

func boot() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic("no CLOCK_BOOTTIME: " + err.Error()) // Linux has had it since 2.6.39
	}
	return time.Duration(ts.Nano())
}
