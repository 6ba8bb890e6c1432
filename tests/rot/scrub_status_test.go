package rot

import (
	"regexp"
	"testing"

	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

func TestStatusShowsTheLastScrubAfterARestart(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Nodes: 1})
	want := func(when string) {
		t.Helper()
		out := c.Run("status", "--wait-healthy", c.Addresses())
		if !regexp.MustCompile(`last full scrub of the store: ` + c.Nodes[0].ID + ` ` + when).MatchString(out) {
			t.Errorf("want a last scrub of %s in:\n%s", when, out)
		}
	}
	want("none yet")
	c.Run("scrub", c.Addresses())
	c.Nodes[0].Kill()
	c.Nodes[0].Start()
	want(`\d{4}-\d\d-\d\d`)
}
