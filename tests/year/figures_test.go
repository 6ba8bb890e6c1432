package year

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/wal"
)

// growthMax is the limit for a figure's mean in the last quarter, as a multiple of that in the second.
const growthMax = 1.2

// sample has the figures at the end of one day.
type sample struct {
	memoryMiB        float64 // of all processes
	lastingMemoryMiB float64 // of those that never restart
	segments         float64
	storeMiB         float64
	seconds          float64
}

func (s *site) measure(took time.Duration) sample {
	status := s.mustStatus()
	day := sample{
		segments: float64(status.Pool.Segments),
		storeMiB: float64(status.Leader.Space.UsedBlocks*wal.BlockSize) / mib,
		seconds:  took.Seconds(),
	}
	for _, p := range []*harness.Process{s.boxes[0].Process(), s.desk.Process(), s.server.Process(), s.share.Process} {
		day.lastingMemoryMiB += s.memoryMiB(p)
	}
	day.memoryMiB = day.lastingMemoryMiB
	for _, b := range s.boxes[1:] {
		if !b.killed {
			day.memoryMiB += s.memoryMiB(b.Process())
		}
	}
	return day
}

// memoryMiB returns a process's resident memory, without mapped files.
func (s *site) memoryMiB(p *harness.Process) float64 {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	must(s.t, err)
	_, value, _ := strings.Cut(string(status), "RssAnon:")
	var residentKiB float64
	_, err = fmt.Sscan(value, &residentKiB)
	must(s.t, err)
	return residentKiB / kib
}

// compareQuarters prints the growth of each figure, and enforces growthMax in the long form. A quarter is rounded to
// whole months, so both have the same faults.
func compareQuarters(t testing.TB, days []sample) {
	quarter := len(days) / 4
	if quarter < monthDays {
		if soak.Time() > 0 {
			t.Errorf("%d days are too few to compare quarters: that takes %d", len(days), 4*monthDays)
		}
		return
	}
	length := (quarter + monthDays/2) / monthDays * monthDays
	second := days[quarter : quarter+length]
	last := days[len(days)-length:]
	for _, figure := range []struct {
		name         string
		of           func(sample) float64
		onlyReported bool // it depends on the machine's other load
	}{
		{name: "memory of all processes, MiB", of: func(s sample) float64 { return s.memoryMiB }},
		{name: "memory of those that never restart, MiB", of: func(s sample) float64 { return s.lastingMemoryMiB }},
		{name: "table size, segments", of: func(s sample) float64 { return s.segments }},
		{name: "store use, MiB", of: func(s sample) float64 { return s.storeMiB }},
		{name: "time for a day, s", of: func(s sample) float64 { return s.seconds }, onlyReported: true},
	} {
		before, after := mean(second, figure.of), mean(last, figure.of)
		line := fmt.Sprintf("%s: %.1f in the second quarter, %.1f in the last: %.2f times (limit %.1f)",
			figure.name, before, after, after/before, growthMax)
		soak.Figures(t, "%s", line)
		enforced := soak.Time() > 0 && !figure.onlyReported
		if enforced && after > growthMax*before {
			t.Errorf("%s", line)
		}
	}
}

func mean(days []sample, of func(sample) float64) float64 {
	var sum float64
	for _, day := range days {
		sum += of(day)
	}
	return sum / float64(len(days))
}
