package release

import (
	"path/filepath"
	"slices"
	"testing"

	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// TestOnlyItsFlagActivatesRevival has the last release without that feature use a cluster that this build has founded.
func TestOnlyItsFlagActivatesRevival(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const isOld = "runs dfs dfe29e1"
	release, current := binaryInTurn(t, harness.Release06), harness.Binary(t)
	c := startWith(t, current, 1)
	c.Run("upgrade", "finish")
	c.UseBinary(release)
	old := c.Mount()

	c.UseBinary(current)
	finish := []string{"upgrade", "finish", "--revival", c.Addresses()}
	mustRefuse(t, c, finish, old.Dir, isOld, "nothing was changed")
	old.Unmount()
	c.Run(finish...)
	if s := upgradeStatus(t, c); !slices.Contains(s.Active, "revival") || len(s.Pending) > 0 {
		t.Fatalf("after the activation: %+v", s)
	}

	full := c.Mount()
	c.UseBinary(release)
	mustRefuse(t, c, []string{"mount", "--foreground", c.Addresses(), t.TempDir()}, isOld)
	thin := c.Mount("-o", "via")
	checkSharing(t, "shared", full, thin)
	c.Run("backup", filepath.Join(t.TempDir(), "backup"))
	c.Run("status")
	full.Unmount()
	thin.Unmount()
	c.UseBinary(current)
	c.Check()
}
