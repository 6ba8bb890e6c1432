package release

import (
	"os"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestReleasedChainAndTheWayBack lets this build continue the release's chain in a repository. After a rollback, the
// release must use that repository, and not the stale chain.
func TestReleasedChainAndTheWayBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released, current := promised.Binary(t), harness.Binary(t)
	s := newSite(t, released)
	s.found(harness.FreeAddress(t))
	for night, binary := range []string{released, released, current, released, current} {
		s.binary = binary
		contents := pattern("night", 1000+night)
		must(t, os.WriteFile(s.path("file"), contents, 0o644))
		s.runAll("cp file dfs:/file", "backup usb", "backup prune --keep 7 usb", "backup verify usb")
		for _, s.binary = range []string{released, current} {
			s.checkExtract("usb", "/file", contents)
		}
		if list := s.run("snapshot ls"); strings.Count(list, "backup-") != 1 {
			t.Errorf("after night %d, the snapshots are:\n%s", night, list)
		}
	}
	s.checkExtract("--chain usb", "/file", pattern("night", 1001))
	for from, want := range map[string][]int{"usb": {1, 2, 3}, "--chain usb": {1, 2}} {
		if got := s.backupNumbers(from); !slices.Equal(got, want) {
			t.Errorf("%s has the backups %v", from, got)
		}
	}
}
