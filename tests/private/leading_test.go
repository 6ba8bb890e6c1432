package private

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestSmallBoxAvoidsLeading follows "Keep a small box from leading" in docs/guides/cluster.md.
func TestSmallBoxAvoidsLeading(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	network := harness.NewNetwork(t, 1)
	pi, big := newMachine(t, network, "pi"), newMachine(t, network, "big")
	join := joinLines(t, pi.Must(t, "dfs init --avoid-leading", ""))
	pi.Must(t, "dfs status --wait-healthy", `pi +\S+ +leader .*avoids leading`)
	big.Must(t, join[0], "votes")
	pi.Await(t, "dfs status", `big +\S+ +leader `)
	big.fails(t, "dfs node stepdown --to pi", "avoids leading.*remove avoid-leading")

	pi.Must(t, "sed -i /avoid-leading/d /etc/dfs/dfs.yaml && systemctl restart", "")
	big.Await(t, "dfs node stepdown --to pi", "node pi is the leader")
	big.Must(t, "! dfs status | grep avoids", "")
}
