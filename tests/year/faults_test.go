package year

import (
	"math/rand/v2"
	"syscall"
	"time"
)

// event is what sets a day apart.
type event string

const (
	ordinary   event = "ordinary"
	boxCrashes event = "a box crashes"
	boxFreezes event = "a box freezes"
	boxDies    event = "a box dies"
	diskDies   event = "a disk dies"
	hugeImport event = "an import fills the cluster"
	holiday    event = "the operator is away"
)

const monthDays = 15

// calendar says what happens on each day.
type calendar struct{ parityDay int }

// daysMin is the length of a run in which both copies and parity meet each fault.
func (c calendar) daysMin() int { return max(0, c.parityDay) + monthDays }

// eventOf lets the outages and the import meet a half-written torrent, which takes three days.
func (c calendar) eventOf(day int) event {
	switch day % monthDays {
	case 1:
		return boxFreezes
	case 4:
		return hugeImport
	case 5, 6:
		return holiday
	case 8:
		if c.parityDay != never && day > c.parityDay {
			return boxDies
		}
	case 10:
		return boxCrashes
	case 12:
		return diskDies
	}
	return ordinary
}

// faults breaks the hardware. Only the operator repairs it.
type faults struct {
	*site
	random *rand.Rand
	first  int // the victims take turns, from this one on
}

func newFaults(s *site, random *rand.Rand) *faults {
	return &faults{site: s, random: random, first: random.IntN(1000)}
}

// strike starts the day's fault at a random moment of the programs' work. The first box only ever freezes, so that
// one node lives for the whole year and shows leaks.
func (f *faults) strike(day int) {
	time.Sleep(time.Duration(f.random.IntN(100)) * time.Millisecond)
	f.checkProcesses()
	turn := f.first + day/monthDays
	switch f.eventOf(day) {
	case boxFreezes:
		f.boxes[0].frozen = true
		f.boxes[0].Process().Signal(syscall.SIGSTOP)
	case boxCrashes:
		others := f.boxes[1:]
		b := others[turn%len(others)]
		b.killed = true
		b.Kill()
	case boxDies:
		b := f.boxes[len(f.boxes)-1] // the storage node
		f.drivesLost.Add(1)
		b.killed, b.dead = true, true
		b.Kill()
	case diskDies:
		d := f.drives[turn%len(f.drives)]
		f.drivesLost.Add(1)
		d.dead = true
		d.Resize(0)
	}
}

// start ends the box's outage, and reports whether there was one.
func (b *box) start() bool {
	switch {
	case b.dead:
		return false
	case b.killed:
		b.Start()
		b.killed = false
	case b.frozen:
		b.Process().Signal(syscall.SIGCONT)
		b.frozen = false
	default:
		return false
	}
	return true
}

// broken names a box or a disk that waits for the operator, or returns "".
func (s *site) broken() string {
	for _, b := range s.boxes {
		if b.killed || b.frozen {
			return "node " + b.ID
		}
	}
	for _, d := range s.drives {
		if d.dead {
			return "the disk at " + d.Dir
		}
	}
	return ""
}
