package version

import (
	"testing"

	"dfs/internal/base/errors"
)

func TestAReleaseRunsBesideItsNeighbours(t *testing.T) {
	self := Program{"node a", "0.10.0+abc1234"}
	const tooOld = ", which is too old for dfs 0.10.0+abc1234 on node a: upgrade node b to 0.9 or newer"
	for announced, want := range map[string]string{
		"0.9.0+f96fd35": "", "0.10.0": "", "0.10.3+abc1234-dirty": "", "0.11.0": "",
		"9524aa8":  "node b runs dfs 9524aa8" + tooOld,
		"":         "node b runs dfs 0978fdd" + tooOld,
		"0.8.9":    "node b runs dfs 0.8.9" + tooOld,
		"0.1.0":    "node b runs dfs 0.1.0" + tooOld,
		"0.12.0+f": "node a runs dfs 0.10.0+abc1234, which is too old for dfs 0.12.0+f on node b: upgrade node a to 0.11 or newer",
	} {
		peer := Program{"node b", announced}
		for _, err := range []error{Check(peer, self), Check(self, peer)} {
			isRight := err == nil && want == "" || errors.Is(err, errors.KindTooNew) && err.Error() == want
			if !isRight {
				t.Errorf("beside %q: got %v, want %q", announced, err, want)
			}
		}
	}
}

func TestOnlyThinClientsBefore08AreRefused(t *testing.T) {
	node := Program{"node a", "0.14.0"}
	for announced, isServed := range map[string]bool{"0.8.0+67f211f": true, "v0.8.0": true, "0.20.0": true, "9524aa8": false, "": false} {
		if err := CheckThin(Program{"desk", announced}, node); (err == nil) != isServed {
			t.Errorf("%q: %v", announced, err)
		}
	}
}

// A test's binary has neither a linked version nor a commit, like a build by go build in a copy of the tree.
func TestADevelopmentBuildRunsBesideTheLastRelease(t *testing.T) {
	if err := Check(This("node a"), Program{"node b", "0.9.0+f96fd35"}); err != nil {
		t.Error(err)
	}
	if Check(This("node a"), Program{"node b", "0.8.0+67f211f"}) == nil {
		t.Errorf("version %q runs beside 0.8", Current())
	}
}
