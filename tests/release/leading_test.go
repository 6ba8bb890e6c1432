package release

import (
	"regexp"
	"testing"

	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

// TestReleaseSucceedsMarkedNode has a released member, and one of this build that avoids leading.
func TestReleaseSucceedsMarkedNode(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	release := binaryInTurn(t, harness.Release06)
	s := newSite(t, release)
	s.run("init --no-start --config a --id a --listen " + harness.FreeAddress(t))
	s.startNodes("a")
	s.run("join " + s.run("token create --role node") + " --no-start --config b --id b --listen " + harness.FreeAddress(t))
	s.binary = harness.Binary(t)
	s.start("server", "--config", s.path("b"), "--avoid-leading")
	s.binary = release // its stepdown does not refuse a marked node
	s.waitVoters(2)
	s.run("node stepdown --to b")
	leads := regexp.MustCompile(`\na .* leader `)
	s.poll("the released node to lead again", func() bool { return leads.MatchString(s.run("node ls")) })
}
