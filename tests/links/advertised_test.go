package links

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// firstCard gives a host a further address, in a subnet that no node advertises.
func firstCard(t *testing.T, h *harness.Host) string {
	address := strings.Replace(h.Address, "10.77.", "10.78.", 1)
	shellOn(t, h, "ip address add "+address+"/24 dev dfs0")
	return address
}

// mountOnDesktop runs dfs mount in the background, and returns the mount point, the log and the command's output.
func (s site) mountOnDesktop(t *testing.T, args ...string) (dir, log, output string) {
	dir, log = t.TempDir(), filepath.Join(t.TempDir(), "log")
	output = s.dfsOn(t, s.desktop, append(append([]string{"mount", "--log", log}, args...), dir)...)
	t.Log(output)
	t.Cleanup(func() {
		if harness.Mounted(dir) {
			s.Do(t, "umount", dir)
		}
	})
	return dir, log, output
}

func TestMountNamesTheAdvertisedAddresses(t *testing.T) {
	tier.Long(t)
	s := startSite(t, testcluster.Options{Mounts: 1})
	want := map[string]string{"film": harness.WriteRandom(t, s.Mounts[0].Path("film"), "film", 1, 4<<20)}
	s.WaitPooled(4 << 20)
	s.Mounts[0].Unmount()
	firstCard(t, s.desktop)
	given := map[*harness.Node]string{}
	var all, advertised []string
	for _, n := range s.Nodes {
		given[n] = firstCard(t, n.Host) + ":7470"
		all = append(all, given[n])
		advertised = append(advertised, n.Address)
		n.Kill()
		n.StartWith("--listen", ":7470", "--advertise", n.Address)
	}
	s.awaitHealthy(t)
	source, follower := strings.Join(all, ","), s.Followers()[0]
	shellOn(t, s.desktop, `nft 'add table ip cards; add chain ip cards input { type filter hook input priority 0; };
		add rule ip cards input ip saddr 10.77.0.0/24 drop'`)

	followVia := func(t *testing.T, output string) {
		expect.Contains(t, output, advertised...)
		advice := regexp.MustCompile(`--via \S+`).FindString(output)
		if advice == "" {
			t.Fatal("the mount does not offer --via")
		}
		dir, _, _ := s.mountOnDesktop(t, strings.Fields(advice)...)
		harness.SameTree(t, "with --via", want, harness.Hashes(t, dir))
	}
	t.Run("through all first cards", func(t *testing.T) {
		dir, log, output := s.mountOnDesktop(t, "--quorum-wait", "8s", source)
		if _, err := os.ReadFile(filepath.Join(dir, "film")); !errors.Is(err, syscall.EIO) {
			t.Errorf("the read has returned %v", err)
		}
		logged := expect.ReadFile(t, log)
		t.Log(logged)
		expect.Match(t, `no data comes from the pool's disks at 10\.77\.0\..*--via`, logged)
		expectNone(t, "majority", logged)
		followVia(t, output)
		expect.Match(t, "warning: nothing passes from this machine .*--via"+isHealthy,
			s.dfsOn(t, s.desktop, "status", source))
	})
	t.Run("through a follower", func(t *testing.T) {
		_, _, output := s.mountOnDesktop(t, "--wait", "6s", given[follower])
		followVia(t, output)
	})
	t.Run("a box is off and the link is slow", func(t *testing.T) {
		shellOn(t, s.desktop, "nft flush ruleset")
		must(t, follower.Host.SetLink(hop.Both(hop.Shape{Loss: 1})))
		must(t, s.desktop.SetLink(hop.Both(hop.Shape{BitsPerSecond: 256_000})))
		_, _, output := s.mountOnDesktop(t, source)
		expect.Contains(t, output, "mounted at")
		expectNone(t, "cannot reach", output)
	})
}
