package service

import (
	"os"
	"strings"
	"testing"

	"dfs/internal/testing/expect"
	"dfs/internal/testing/tier"
	"dfs/tests/harness"
)

func TestThePackageSkipsNoReleaseWhileDfsRuns(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := boot(t, nil)
	const installing = "0.9.0+20270108.120000.abc1234"
	preinst := expect.Value(os.Getwd()) + "/../../packaging/debian/preinst upgrade "
	isSkip := map[string]bool{"0~git20261201.120000.9524aa8": true, "0.11.0+1": true, "0.8.0+1": false, "0.9.0+1": false, "0.10.2+1": false}
	for installed := range isSkip {
		c.run(preinst + installed + " " + installing)
	}
	c.run("dfs init --allow-tmpfs --listen " + harness.FreeAddress(t))
	for installed, want := range isSkip {
		out, err := c.try(preinst + installed + " " + installing)
		if isRefused := err != nil && strings.Contains(out, "systemctl stop"); isRefused != want || !want && err != nil {
			t.Errorf("from %s: %v\n%s", installed, err, out)
		}
	}
}
