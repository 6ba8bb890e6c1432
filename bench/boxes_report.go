package main

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"dfs/internal/cli/workload"
)

const boxesPlotFile, boxesResultsFile = "performance-boxes.svg", "performance-boxes.json"

// boxRow is a figure on boxes, with its bound on the layouts that match a regular expression.
type boxRow struct {
	name, title string
	unit        workload.Unit
	layouts     string
	bound       float64 // of a rate: the least, in links; otherwise the most, in the row's unit
	peer        bool    // MooseFS on the same boxes is a bound too
}

var boxRowSpecs = []boxRow{
	{"link", "one TCP connection", workload.MBPerSecond, `^$`, 0, false},
	{"write1", "one client writes", workload.MBPerSecond, `^pool-[36]$`, 0.95, false},
	{"read1", "one client reads, cold", workload.MBPerSecond, `^(pool|store)-[36]$`, 0.95, false},
	{"write3", "three clients write", workload.MBPerSecond, `^pool-6$`, 0.9 * 2, true},
	{"read3", "three clients read, cold", workload.MBPerSecond, `^(pool|store)-[36]$`, 0.9 * 3, true},
	{"photos", "cp -r of files of 3 MiB", workload.MBPerSecond, `^pool-3$`, 0.85, false},
	{"write8", "eight writers on one mount", workload.MBPerSecond, `^pool-3$`, 0.85, false},
	{"dfscp", "dfs cp of a large file", workload.MBPerSecond, `^pool-3$`, 0.85, false},
	{"diskbytes", "disk bytes for each byte and copy", workload.Times, `^pool-`, 1.1, false},
	{"syncbeside", "synced 4 KiB writes beside another client's bulk write", workload.OpsPerSecond, `^pool-3$`, 0, true},
	{"syncworst", "the slowest of them", workload.Seconds, `^(pool|store)-3$`, 0.5, false},
	{"bulkbeside", "that bulk write", workload.MBPerSecond, `^$`, 0, false},
	{"ends", "fetched for the first and last 256 KiB of ten files", workload.MiB, `^(pool|store)-`, 15, false},
	{"pausedisk", "longest pause of a bulk write when a disk dies", workload.Seconds, `^pool-`, 3, false},
	{"pausebox", "when a box dies", workload.Seconds, `^pool-`, 3, false},
	{"pauseleader", "when the leader's box dies", workload.Seconds, `^pool-`, 3, false},
	{"heal", "healing a dead box", workload.MBPerSecond, `^pool-6$`, 2, false},
	{"healread", "a reader during the healing", workload.MBPerSecond, `^pool-6$`, 0.7, false},
	{"memory", "a mount's peak memory", workload.MiB, `^(pool|store)-`, mountCacheBytes/mebi + 150, false},
}

func (f figures) String() string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		parts = append(parts, fmt.Sprintf("%s=%.4g", name, f[name]))
	}
	return strings.Join(parts, " ")
}

func (r *results) addBoxRound(layout string, shrink int64, round figures) {
	for _, spec := range boxRowSpecs {
		if value, ok := round[spec.name]; ok {
			rounds := append(r.figure(spec.name, layout).Rounds, value)
			f := figure{Rounds: rounds, Median: median(rounds), Shrink: shrink}
			if spec.name == "memory" || spec.name == "syncworst" {
				f.Median = slices.Max(rounds)
			}
			r.set(rowResult{Name: spec.name, Title: spec.title, Unit: string(spec.unit), LowerIsBetter: spec.unit.LowerIsBetter()}, layout, f)
		}
	}
}

func (r results) boxRows() (rows []rowResult) {
	for _, spec := range boxRowSpecs {
		if i := r.index(spec.name); i >= 0 {
			rows = append(rows, r.Rows[i])
		}
	}
	return rows
}

func (r results) missedBoxBounds() (missed error) {
	for _, spec := range boxRowSpecs {
		for _, layout := range boxLayouts {
			f := r.figure(spec.name, layout)
			if len(f.Rounds) == 0 || !regexp.MustCompile(spec.layouts).MatchString(layout) {
				continue
			}
			bound, met := spec.bound, f.Median <= spec.bound
			if !spec.unit.LowerIsBetter() {
				bound *= r.figure("link", layout).Median
				if _, boxes, _ := strings.Cut(layout, "-"); spec.peer {
					bound = max(bound, r.figure(spec.name, "moosefs-"+boxes).Median)
				}
				met = f.Median >= bound
			}
			if !met {
				missed = errors.Join(missed, fmt.Errorf("%s on %s: %s misses %s", spec.name, layout, spec.unit.Format(f.Median), spec.unit.Format(bound)))
			}
		}
	}
	return missed
}

// reportBoxes rewrites the page's part about boxes, and its plot, if dir has such results.
func reportBoxes(page, dir string) (string, error) {
	r, err := readResults(filepath.Join(dir, boxesResultsFile))
	if err != nil || len(r.Rows) == 0 {
		return page, err
	}
	if err := os.WriteFile(filepath.Join(dir, boxesPlotFile), r.boxesPlot(), 0o644); err != nil {
		return "", err
	}
	return replacePart(page, "boxes", "![Speed against the number of boxes]("+boxesPlotFile+")\n\n"+table(r.boxRows(), boxLayouts...))
}

// layoutTitle returns the heading of a layout's column.
func layoutTitle(layout string) string {
	return strings.NewReplacer("pool-", "dfs, ", "store-", "no pool, ", "moosefs-", "MooseFS, ", "-hdd", ", 150 IOPS").Replace(layout)
}

// boxesPlot draws the speed of three clients against the number of boxes.
func (r results) boxesPlot() []byte {
	const left, bottom, fewest, most, top = 60, 290, 3, 6, 80
	var out bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }
	x, y := func(boxes int) int { return left + 20 + (boxes-fewest)*130 }, func(rate float64) float64 { return bottom - 3*rate }
	line(`<svg xmlns="http://www.w3.org/2000/svg" width="680" height="330" viewBox="0 0 680 330" font-family="sans-serif" font-size="12">`)
	line(`<rect width="100%%" height="100%%" fill="#fff"/>`)
	line(`<text x="%d" y="24" font-size="15" font-weight="bold">MB/s of three clients together, on links of 200 Mbit/s</text>`, left)
	for rate := 0.0; rate <= top; rate += 20 {
		line(`<path d="M%d %.0fH%d" stroke="#ddd"/>`, left, y(rate), x(most)+20)
		line(`<text x="%d" y="%.0f" text-anchor="end">%.0f</text>`, left-8, y(rate)+4, rate)
	}
	for boxes := fewest; boxes <= most; boxes++ {
		line(`<text x="%d" y="%d" text-anchor="middle">%d boxes</text>`, x(boxes), bottom+20, boxes)
	}
	const ours, theirs, dashed = `stroke="#0072b2"`, `stroke="#e69f00"`, ` stroke-dasharray="5 4"`
	for i, s := range []struct{ name, row, software, shape, stroke string }{
		{"MooseFS reads", "read3", "moosefs", orangeDiamond, theirs + dashed}, {"dfs reads", "read3", "pool", blueDot, ours + dashed},
		{"MooseFS writes", "write3", "moosefs", orangeDiamond, theirs}, {"dfs writes", "write3", "pool", blueDot, ours},
	} {
		var points []string
		for boxes := fewest; boxes <= most; boxes++ {
			if rate := r.figure(s.row, fmt.Sprint(s.software, "-", boxes)).Median; rate > 0 {
				points = append(points, fmt.Sprintf("%d,%.1f", x(boxes), y(rate)))
				line(`<g transform="translate(%s)">%s</g>`, points[len(points)-1], s.shape)
			}
		}
		line(`<polyline points="%s" fill="none" stroke-width="2" %s/>`, strings.Join(points, " "), s.stroke)
		line(`<g transform="translate(535 %d)"><path d="M-24 0H24" stroke-width="2" %s/>%s<text x="32" y="4">%s</text></g>`,
			80+24*i, s.stroke, s.shape, s.name)
	}
	line(`</svg>`)
	return out.Bytes()
}
