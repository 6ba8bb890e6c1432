package mounting

import (
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/linkcheck"
	"dfs/tests/support/expect"
)

func TestAdvertisedAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		check := advertisedCheck{connect: func(address string) linkcheck.Outcome {
			if address == "a:1" {
				return linkcheck.Passes
			}
			_ = retry.Sleep(t.Context(), time.Minute)
			return linkcheck.Silent
		}}
		members := []cluster.Member{
			{Node: "a", Address: "a:1"}, {Node: "b", Address: "b:1"}, {Node: "c", Address: "c:1"},
		}
		began := time.Now()
		warning := check.judge(reply{address: "front-a:1", info: cluster.Info{Node: "a", Members: members}})
		if warning != "" || time.Since(began) > 0 {
			t.Errorf("nodes that may be off cause %q after %v", warning, time.Since(began))
		}
		expect.Match(t, `advertise: b:1 \(node b\), c:1 \(node c\)\. .*--via front-a:1,front-b:1$`,
			check.judge(reply{address: "front-b:1", info: cluster.Info{Node: "b", Members: members}}))
	})
}
