package links

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// Keep-alives still pass such a link. With a lease, the mount would hold up the others again and again.
func TestMountWithoutLargePacketsLosesItsLease(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{Hosts: true, NoPool: true, Mounts: 3})
	text := strings.Repeat("x", 32<<10)
	expect.WriteFile(t, c.Mounts[0].Path("old"), text)
	c.Mounts[0].Sync()
	writer, reader := c.Mounts[1], c.Mounts[2]
	var calls sync.WaitGroup
	defer calls.Wait()
	defer c.Network.Heal()
	expect.WriteFile(t, writer.Path("new"), "")
	writer.Sync()
	expect.Value(os.Stat(reader.Path("old")))
	must(t, writer.Host.SetLink(hop.Link{Up: hop.Shape{PacketMax: 1400}}))
	must(t, reader.Host.SetLink(hop.Link{Down: hop.Shape{PacketMax: 1400}}))
	calls.Go(func() { _ = os.WriteFile(writer.Path("new"), []byte(text), 0o644) })
	calls.Go(func() { _, _ = os.ReadFile(reader.Path("old")) })
	for _, m := range []*harness.Mount{writer, reader} {
		harness.Eventually(t, 50*time.Second, "the end of the lease", func() bool {
			return strings.Contains(expect.ReadFile(t, m.Log), "the lease has expired")
		})
	}
}
