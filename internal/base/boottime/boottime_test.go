package boottime

import (
	"sync"
	"testing"
	"time"
)

// machine is a machine's clocks.
type machine struct{ wall, mono, boot, inRead time.Duration }

func (m *machine) run(d time.Duration) { m.wall, m.mono, m.boot = m.wall+d, m.mono+d, m.boot+d }

func (m *machine) suspend(d time.Duration) { m.wall, m.boot = m.wall+d, m.boot+d }

func (m *machine) clock(asked *int) *clock {
	return &clock{
		read: func() (wall, mono time.Duration) { return m.wall, m.mono },
		boot: func() time.Duration { *asked++; m.run(m.inRead); return m.boot },
	}
}

func TestSuspended(t *testing.T) {
	m, asked := &machine{wall: time.Hour, mono: 5 * time.Second, boot: 7 * time.Second}, 0
	c := m.clock(&asked)
	look := func(when string) {
		t.Helper()
		if got := c.now(); got < m.boot-2*exact || got > m.boot+2*exact {
			t.Errorf("%s: %v, want %v", when, got, m.boot)
		}
	}
	look("first")
	for range 1000 {
		m.run(100 * time.Microsecond)
		look("running")
	}
	if asked != 1 {
		t.Errorf("the kernel was asked %d times while nothing happened", asked)
	}
	m.suspend(3 * time.Second)
	look("woken")
	m.wall -= time.Hour // set by hand
	look("the wall clock was set back")
	m.suspend(2 * exact)
	look("woken from a short sleep")
	m.run(askEvery)
	look("later")
	m.inRead = 10 * exact
	m.run(askEvery)
	look("held up in the call")
	m.inRead = 0
	look("after that")
}

// Now is the kernel's clock, whoever asks.
func TestNow(t *testing.T) {
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 20_000 {
				before := boot()
				got := Now()
				if after := boot(); got < before-2*exact || got > after+2*exact {
					t.Errorf("%v, between %v and %v", got, before, after)
				}
			}
		})
	}
	wg.Wait()
}

func BenchmarkNow(b *testing.B) {
	for b.Loop() {
		Now()
	}
}

func BenchmarkSystemCall(b *testing.B) {
	for b.Loop() {
		boot()
	}
}
