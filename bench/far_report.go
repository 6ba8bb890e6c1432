package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

const farLegend = `Trips are time/RTT, which includes processor and transfer time, and the slope: the time added since the line
above, divided by the RTT added. ≈ is extrapolated from a stopped program's progress; > was stopped without output.
`

// farVerdict is ordered from best to worst, so the verdict of several bounds is the greatest of theirs.
type farVerdict int

const (
	boundMet farVerdict = iota
	boundMetBySlope
	boundLacksPeer
	boundMissed
)

func (v farVerdict) String() string {
	return [...]string{"met", "met by slope", "no peer ran", "MISSED"}[v]
}

func verdictOf(met bool) farVerdict {
	if met {
		return boundMet
	}
	return boundMissed
}

type farCell struct {
	row, system string
	roundTrip   time.Duration
}

// farReport holds the samples of the set far.
type farReport struct {
	farConfig
	samples map[farCell]farSample
}

// print returns an error if dfs has missed a bound.
func (r farReport) print(out io.Writer, rows []farRow) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "row\tsystem\tRTT\ttime\ttime/RTT\tslope\tlink MB\trate\tbound\tverdict")
	var missed []string
	for _, row := range rows {
		for _, cell := range r.cellsOf(row) {
			judgement := "\t"
			if cell.system == systemDFS && cell.roundTrip == judgedRoundTrip {
				bound, verdict := r.judge(cell, row.bound)
				judgement = fmt.Sprint(bound, "\t", verdict)
				if verdict == boundMissed {
					missed = append(missed, row.name)
				}
			}
			s := r.samples[cell]
			fmt.Fprintf(table, "%s\t%s\t%v\t%s\t%.1f\t%s\t%.3f\t%s\t%s\n", row.name, cell.system, cell.roundTrip,
				s.timeCell(), r.trips(cell), r.slopeCell(cell), float64(s.linkBytes)/1e6, s.rateCell(), judgement)
		}
	}
	fmt.Fprintf(table, "\n%s\n", farLegend)
	if err := table.Flush(); err != nil || len(missed) == 0 {
		return err
	}
	return fmt.Errorf("%d of %d far rows missed: %s", len(missed), len(rows), strings.Join(missed, ", "))
}

// cellsOf returns the row's cells that have a sample.
func (r farReport) cellsOf(row farRow) (cells []farCell) {
	for _, system := range r.systems {
		for _, roundTrip := range r.roundTrips {
			if cell := (farCell{row.name, system, roundTrip}); r.samples[cell].took > 0 {
				cells = append(cells, cell)
			}
		}
	}
	return cells
}

func (r farReport) trips(cell farCell) float64 {
	return float64(r.samples[cell].took) / float64(cell.roundTrip)
}

// slope compares a cell with that of the next shorter round trip. Stopped programs have done different work, so they
// have no slope.
func (r farReport) slope(cell farCell) (trips float64, known bool) {
	i := slices.Index(r.roundTrips, cell.roundTrip)
	if i < 1 {
		return 0, false
	}
	longer := r.samples[cell]
	shorter, found := r.samples[farCell{cell.row, cell.system, r.roundTrips[i-1]}]
	known = found && shorter.completeness == ranToItsEnd && longer.completeness == ranToItsEnd
	return float64(longer.took-shorter.took) / float64(cell.roundTrip-r.roundTrips[i-1]), known
}

func (r farReport) slopeCell(cell farCell) string {
	if trips, known := r.slope(cell); known {
		return fmt.Sprintf("%.1f", trips)
	}
	return ""
}

func (r farReport) judge(cell farCell, b farBound) (bound string, verdict farVerdict) {
	s := r.samples[cell]
	verdict = verdictOf(s.completeness == ranToItsEnd)
	var parts []string
	add := func(text string, v farVerdict) {
		parts = append(parts, text)
		verdict = max(verdict, v)
	}
	if b.trips > 0 {
		add(fmt.Sprint(b.trips, " trips"), r.judgeTrips(cell, b.trips))
	}
	if b.bytes > 0 {
		add(fmt.Sprint(float64(b.bytes)/1e6, " MB"), verdictOf(s.linkBytes <= b.bytes))
	}
	if b.took > 0 {
		add(b.took.String(), verdictOf(s.took <= b.took))
	}
	if b.linkShare > 0 {
		add(fmt.Sprint(b.linkShare, " × link"), verdictOf(8*s.bytesPerSecond() >= b.linkShare*farLinkBits))
	}
	if b.peerShare > 0 {
		add(fmt.Sprint(b.peerShare, " × best peer"), r.judgeAgainstPeers(cell, b.peerShare))
	}
	return strings.Join(parts, ", "), verdict
}

func (r farReport) judgeTrips(cell farCell, most float64) farVerdict {
	if r.trips(cell) <= most {
		return boundMet
	}
	if trips, known := r.slope(cell); known && trips <= most {
		return boundMetBySlope
	}
	return boundMissed
}

func (r farReport) judgeAgainstPeers(cell farCell, share float64) farVerdict {
	var best float64
	for _, system := range r.systems {
		if s, found := r.samples[farCell{cell.row, system, cell.roundTrip}]; found && isFarPeer(system) {
			best = max(best, s.farSpeed())
		}
	}
	if best == 0 {
		return boundLacksPeer
	}
	return verdictOf(r.samples[cell].farSpeed() >= share*best)
}

// farSpeed is how often the far mount does the row's work in a second.
func (s farSample) farSpeed() float64 {
	if s.farPerSecond > 0 {
		return s.farPerSecond
	}
	return 1 / s.took.Seconds()
}

func (s farSample) bytesPerSecond() float64 { return float64(s.fileBytes) / s.took.Seconds() }

func (s farSample) timeCell() string {
	mark := [...]string{extrapolated: "≈ ", lowerBound: "> "}[s.completeness]
	return fmt.Sprint(mark, s.took.Round(time.Millisecond).Milliseconds(), " ms")
}

func (s farSample) rateCell() string {
	switch {
	case s.fileBytes > 0:
		return fmt.Sprintf("%.1f MB/s", s.bytesPerSecond()/1e6)
	case s.farPerSecond > 0:
		return fmt.Sprintf("far: %.0f files/s", s.farPerSecond)
	}
	return ""
}
