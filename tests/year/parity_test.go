package year

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/soak"
	"dfs/tests/support/testcluster"
)

const (
	// never is the parity day of a year with two copies.
	never = -1
	// growthPercentMin is the least that parity must add to the pool. On these disks, a perfect layout adds 32%.
	growthPercentMin = 20
)

// chooseParityDay returns the day of the conversion. By default, copies have met each fault once by then.
func chooseParityDay(t *testing.T) int {
	text := cmp.Or(os.Getenv("DFS_PARITY_DAY"), "13")
	if text == "never" {
		return never
	}
	day, err := strconv.Atoi(text)
	must(t, err)
	return day
}

// beginConversion orders parity for the nearly full pool. The day's programs run during the conversion.
func (y *year) beginConversion() {
	y.t.Logf("operator: %s", y.Run("pool", "set", "--parity", "1"))
}

// endConversion checks what the conversion has gained, and lets photos fill that room.
func (y *year) endConversion() {
	var p *report.Pool
	began := time.Now()
	y.await(func() error {
		if p = y.mustStatus().Pool; !p.Idle {
			return fmt.Errorf("the conversion does not end: %+v", p.Work)
		}
		return nil
	})
	grownBytes := int64(p.UsedBytes+p.AvailableBytes) - y.emptyPoolBytes
	soak.Figures(y.t, "parity has added %d MiB to a pool of %d, %.0f s after the day's work; its layouts: %+v",
		grownBytes/mib, y.emptyPoolBytes/mib, time.Since(began).Seconds(), p.Layouts)
	if grownBytes < y.emptyPoolBytes*growthPercentMin/100 {
		y.t.Fatalf("parity has added only %d MiB to a pool of %d", grownBytes/mib, y.emptyPoolBytes/mib)
	}
	y.empty.Size += grownBytes
	y.empty.Avail += grownBytes
	y.programs.photos.fill()
}

// checkLayouts fails if the outages have left most data in narrow layouts for good.
func (y *year) checkLayouts() error {
	p := y.mustStatus().Pool
	var widestBytes, allBytes uint64
	for _, l := range p.Layouts {
		allBytes += l.Bytes
		if l.Data == len(y.boxes)-1 {
			widestBytes += l.Bytes
		}
	}
	if widestBytes <= allBytes/2 {
		return fmt.Errorf("the widest layout has at most half of the data: %+v", p.Layouts)
	}
	return nil
}

// restoreElsewhere is the end of the site: three new boxes with parity get the last backup.
func (y *year) restoreElsewhere() {
	c := testcluster.Start(y.t, testcluster.Options{Plain: true, HealAfter: 10 * time.Minute})
	c.Run("restore", y.nights.repository)
	c.Nodes[0].Kill() // so that the check decodes
	last := slices.Max(slices.Collect(maps.Keys(y.nights.backups)))
	harness.SameTree(y.t, "the restored files", y.nights.backups[last], y.hashes(c.Mount().Dir))
}
