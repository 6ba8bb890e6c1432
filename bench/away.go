package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"dfs/bench/lab"
	"dfs/internal/vocab/away"
)

const (
	firstSyncMax  = 2 * time.Second
	absentLockMax = 100 * time.Millisecond
	// gapStagger separates the starts of the gaps, so that the laptops do not all return at once.
	gapStagger = 700 * time.Millisecond
)

// gapLengths lie on both sides of the lease, and of --quorum-wait.
var gapLengths = []time.Duration{5 * time.Second, 12 * time.Second, 30 * time.Second, 70 * time.Second, 5 * time.Minute}

// planGaps returns each length without and with a rival. The shortest length is never left out.
func planGaps(shrink int64) (gaps []*gap) {
	longest := max(slices.Max(gapLengths)/time.Duration(shrink), gapLengths[0])
	for _, length := range gapLengths {
		rival := earlyRival
		if length > lateRival {
			rival = lateRival
		}
		if length <= longest {
			gaps = append(gaps, &gap{length: length}, &gap{length: length, rival: rival})
		}
	}
	return gaps
}

// benchAwayGaps runs all gaps side by side, on one cluster with TLS and parity.
func benchAwayGaps(c config) (_ []result, err error) {
	disk := []int64{4 << 30}
	s, err := startSite(context.Background(), c, siteDFS{pool: true, parity: 1, storeSize: "2G"},
		[][]int64{disk, disk, disk}, lab.Limits{})
	defer func() { err = cmp.Or(err, s.stop()) }()
	if err != nil {
		return nil, err
	}
	gaps, other := planGaps(c.shrink), s.desks[0].mnt
	// The first rescue would change the root, and so make the laptops without a rival lapse.
	if err := os.Mkdir(filepath.Join(other, away.RescueFolder), 0o755); err != nil {
		return nil, err
	}
	for i, g := range gaps {
		if g.laptop, err = s.addLaptop(fmt.Sprint("laptop", i)); err != nil {
			return nil, err
		}
	}
	err = inParallel(len(gaps), func(i int) error {
		time.Sleep(time.Duration(i) * gapStagger)
		return gaps[i].run(s.ctx, other)
	})
	if err != nil {
		return nil, err
	}
	for _, g := range gaps {
		g.count(other)
	}
	return reportGaps(gaps), nil
}

// addLaptop adds a desktop, and a folder with its name. Another mount creates the folder, because a laptop that held
// the root's exclusive lock would be fenced by the other laptops.
func (s *site) addLaptop(name string, mountFlags ...string) (b *box, err error) {
	b = &box{name: name, mountFlags: mountFlags}
	b.mnt = s.path(b, "mnt")
	if err := s.connect(b); err != nil {
		return nil, err
	}
	s.desks = append(s.desks, b)
	err = cmp.Or(os.Mkdir(filepath.Join(s.desks[0].mnt, name), 0o755), os.MkdirAll(b.mnt, 0o755), s.enrol(b, "mount", "login"))
	if err != nil {
		return nil, err
	}
	return b, s.software.mount(s, b)
}

// gapRow is a figure that has one value for each of some gaps.
type gapRow struct {
	name, bound string
	covers      func(*gap) bool
	judge       func(*gap) (value string, met bool)
}

func isAlone(g *gap) bool  { return g.rival == 0 }
func hasRival(g *gap) bool { return g.rival > 0 }

func judgeLoss(g *gap) (string, bool) {
	return fmt.Sprintf("%d of %d (%d rescued)", g.lost, len(g.closed), g.rescued), g.lost == 0 && len(g.closed) > 0
}

func judgeTime(took, bound time.Duration) (string, bool) {
	return fmt.Sprintf("%.3g s", took.Seconds()), took <= bound
}

func judgeFirstSync(g *gap) (string, bool) { return judgeTime(g.firstSync, firstSyncMax) }

var gapRows = []gapRow{
	{"closed files lost, without a rival", "none", isAlone, judgeLoss},
	{"closed files lost, with a rival", "none", hasRival, judgeLoss},
	{
		name: "files rescued and calls failed, after a gap below --quorum-wait without a rival", bound: "none",
		covers: func(g *gap) bool { return isAlone(g) && g.length < awayQuorumWait },
		judge: func(g *gap) (string, bool) {
			failed := g.failedFiles + g.failedSyncs
			return fmt.Sprintf("%d and %d", g.rescued, failed), g.rescued+failed == 0
		},
	},
	{"from the link's return to the first synced write, without a rival", fmt.Sprint("at most ", firstSyncMax), isAlone, judgeFirstSync},
	{"from the link's return to the first synced write, with a rival", fmt.Sprint("at most ", firstSyncMax), hasRival, judgeFirstSync},
	{
		name:   "from the link's loss until a waiting rival has the lock",
		bound:  fmt.Sprintf("at most the lease of %v, and %v", awayLease, absentLockMax),
		covers: func(g *gap) bool { return g.rival == earlyRival },
		judge:  func(g *gap) (string, bool) { return judgeTime(g.rival+g.rivalWait, awayLease+absentLockMax) },
	},
	{
		name: "a rival's wait for the lock of an absent mount", bound: fmt.Sprint("at most ", absentLockMax),
		covers: func(g *gap) bool { return g.rival == lateRival },
		judge:  func(g *gap) (string, bool) { return judgeTime(g.rivalWait, absentLockMax) },
	},
}

// reportGaps leaves out a row that covers none of the gaps.
func reportGaps(gaps []*gap) (results []result) {
	for _, row := range gapRows {
		var values []string
		allMet := true
		for _, g := range gaps {
			if row.covers(g) {
				value, met := row.judge(g)
				values = append(values, fmt.Sprintf("gap of %v: %s", g.length, value))
				allMet = allMet && met
			}
		}
		if len(values) > 0 {
			results = append(results, result{name: row.name, value: strings.Join(values, "; "), bound: row.bound, met: allMet})
		}
	}
	return results
}
