package release

import (
	"os"
	"slices"
	"strings"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// TestReleasedChainAndTheWayBack lets this build continue a chain in a repository. Both builds then take turns at that
// repository, and neither uses the stale chain.
func TestReleasedChainAndTheWayBack(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	released, current := promised.Binary(t), harness.Binary(t)
	s := newSite(t, released)
	s.found(harness.FreeAddress(t))
	s.runWithInput("write /file", "in the chain")
	testcluster.AddToChain(t, func(args ...string) (string, error) { return s.try(strings.Join(args, " ")) }, s.path("usb"))
	for night, binary := range []string{current, released, current} {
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
	s.checkExtract("--chain usb", "/file", []byte("in the chain"))
	for from, want := range map[string][]int{"usb": {1, 2, 3}, "--chain usb": {1}} {
		if got := s.backupNumbers(from); !slices.Equal(got, want) {
			t.Errorf("%s has the backups %v", from, got)
		}
	}
}
