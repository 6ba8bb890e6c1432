package sim

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Virtual time stands still while a goroutine spins, or waits for a mutex whose holder sleeps. Neither limit below is a
// span of real time, so a machine that is busy or a process that was stopped does not reach them.
const (
	spinMax      = 30 * time.Second     // processor time for one virtual second; a whole seed needs less
	idleLooksMax = 60                   // looks in a row, a second apart, between which the process was idle
	idleCPU      = 5 * time.Millisecond // a process that uses less between two looks is idle

	virtualSecondsMax = 2 * 3600 // the clock of a longer run counts as standing still
)

func cpu() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// inVirtualTime calls run with a new world. If the world's clock stands still, it ends the process.
func (f form) inVirtualTime(t *testing.T, seed uint64, run func(*testing.T, *world)) {
	var dog watchdog
	done := make(chan struct{})
	defer close(done)
	go dog.watch(done)
	synctest.Test(t, func(t *testing.T) {
		w := f.newWorld(t, seed)
		dog.world.Store(w)
		go dog.countSeconds(t.Context().Done())
		run(t, w)
	})
}

// watchdog observes a world's clock from outside.
type watchdog struct {
	world   atomic.Pointer[world]
	seconds atomic.Int64 // virtual ones
}

// countSeconds runs in virtual time.
func (d *watchdog) countSeconds(end <-chan struct{}) {
	for range virtualSecondsMax {
		select {
		case <-end:
			return
		case <-time.After(time.Second):
			d.seconds.Add(1)
		}
	}
}

// watch runs in real time.
func (d *watchdog) watch(done <-chan struct{}) {
	seen := progress{seconds: -1}
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
		}
		if w := d.world.Load(); w != nil && seen.standsStill(d.seconds.Load(), cpu()) {
			w.exitHung()
		}
	}
}

// progress is what a watchdog remembers from one look to the next.
type progress struct {
	seconds       int64
	cpuAtAdvance  time.Duration
	cpuAtLastLook time.Duration
	idleLooks     int
}

// standsStill takes one look at the virtual seconds and at the processor time that the process has used.
func (p *progress) standsStill(seconds int64, used time.Duration) bool {
	switch {
	case seconds != p.seconds:
		*p = progress{seconds: seconds, cpuAtAdvance: used}
	case used-p.cpuAtLastLook < idleCPU:
		p.idleLooks++
	default:
		p.idleLooks = 0
	}
	p.cpuAtLastLook = used
	return p.idleLooks >= idleLooksMax || used-p.cpuAtAdvance >= spinMax
}

// exitHung reports who stops the clock, and the violations so far, which a hang must not hide.
func (w *world) exitHung() {
	stacks := make([]byte, 16<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	if keepDir != "" {
		_ = os.WriteFile(filepath.Join(keepDir, fmt.Sprintf("seed-%d-hung.log", w.seed)), stacks, 0o600)
	}
	out := outcome{Seed: w.seed, Exited: true}
	hang := "virtual time stands still. These goroutines spin or wait for a mutex:\n" + clockStoppers(string(stacks))
	w.mu.Lock()
	out.Failed = append(slices.Clone(w.failed), hang)
	out.Trace = w.trace
	if isWorker() {
		fmt.Print("\n" + outcomePrefix)
		_ = json.NewEncoder(os.Stdout).Encode(out)
	} else {
		for _, violation := range out.Failed {
			fmt.Println("VIOLATION", violation)
		}
	}
	os.Exit(3)
}

// clockStoppers returns the stacks of the first few goroutines in virtual time that are not durably blocked.
func clockStoppers(stacks string) string {
	stoppers := slices.DeleteFunc(strings.Split(stacks, "\n\n"), func(stack string) bool {
		header, _, _ := strings.Cut(stack, "\n")
		return !strings.Contains(header, "synctest bubble") || strings.Contains(header, "(durable)")
	})
	return strings.Join(stoppers[:min(len(stoppers), 5)], "\n\n")
}

func TestWatchdogTellsAHangFromABusyMachine(t *testing.T) {
	for _, c := range []struct {
		name           string
		looksPerSecond int64 // of virtual time
		cpuPerLook     time.Duration
		hangs          bool
	}{
		{name: "a long run", looksPerSecond: 1, cpuPerLook: time.Second},
		{name: "a starved process", looksPerSecond: 200, cpuPerLook: 10 * time.Millisecond},
		{name: "a spin", looksPerSecond: 1000, cpuPerLook: time.Second, hangs: true},
		{name: "a wait for a mutex", looksPerSecond: 1000, cpuPerLook: 100 * time.Microsecond, hangs: true},
	} {
		seen, hangs := progress{seconds: -1}, false
		for look := int64(0); look < 1000 && !hangs; look++ {
			hangs = seen.standsStill(look/c.looksPerSecond, time.Duration(look)*c.cpuPerLook)
		}
		if hangs != c.hangs {
			t.Errorf("%s: taken for a hang: %v", c.name, hangs)
		}
	}
}
