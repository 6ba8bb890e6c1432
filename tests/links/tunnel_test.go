package links

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/hop"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const sshd = "/usr/sbin/sshd"

// remountThroughSSH makes the nodes' addresses local ones, which one ssh -L forwards through a further host.
func remountThroughSSH(t *testing.T, c *testcluster.Cluster, m *harness.Mount) {
	m.Unmount()
	gateway, dir := c.Network.Host("gateway-"+m.Host.Name), t.TempDir()
	key, log := dir+"/key", dir+"/log"
	awaitLog := func(text string) {
		harness.Eventually(t, time.Minute, text, func() bool { return strings.Contains(harness.Tail(log, 100), text) })
	}
	testcluster.RunProgram(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
	must(t, os.MkdirAll("/run/sshd", 0o755))
	gateway.Start(log, sshd, "-D", "-e", "-f", os.DevNull, "-h", key, "-oAuthorizedKeysFile="+key+".pub",
		"-oStrictModes=no", "-oPidFile=none")
	awaitLog("Server listening")
	must(t, m.Host.SetLink(hop.Link{})) // sets the MTU
	args := []string{"-v", "-N", "-F", os.DevNull, "-i", key, "-oIdentityAgent=none", "-oStrictHostKeyChecking=no",
		"-oUserKnownHostsFile=" + dir + "/known"}
	for _, n := range c.Nodes {
		shellOn(t, m.Host, "ip address add "+n.Host.Address+"/32 dev lo")
		args = append(args, "-L", n.Address+":"+n.Address)
	}
	m.Host.Start(log, "ssh", append(args, gateway.Address)...)
	awaitLog("Entering interactive session")
	m.Start()
}

func (m farMount) copyBesideAListing() { m.besideAListing(func() { m.copyIn(0, 0) }) }

func (m farMount) uploadBesideAListing() { m.besideAListing(m.upload) }

// besideAListing sends data, while the near mount needs the file's lock.
func (m farMount) besideAListing(send func()) {
	var listing sync.WaitGroup
	defer listing.Wait()
	before := m.Host.Traffic()
	listing.Go(func() {
		harness.Eventually(m.t, time.Minute, "the start of the upload", func() bool {
			return m.Host.Traffic().Since(before).Up > int64(len(m.data)/8)
		})
		testcluster.RunProgram(m.t, "ls", "-lR", m.near)
	})
	send()
}

func TestSlowLinkBehindSSH(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program(sshd))
	cases := map[string]slowCase{}
	for rate, bytes := range map[int64]int{2000: 12 << 20, 512: 4 << 20} {
		for name, transfer := range map[string]func(farMount){"up": farMount.copyBesideAListing, "down": farMount.download} {
			cases[fmt.Sprint(name, rate)] = slowCase{link: kbits(rate), ssh: true, bytes: bytes, run: crossesOnce(transfer)}
		}
	}
	runSlowCases(t, cases)
}

// Keep-alives wait behind a whole write call of 1 MiB. These cases are the remedies that the guide names.
func TestLargeCallsBehindSSH(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program(sshd))
	cases := map[string]slowCase{}
	for name, story := range map[string]slowCase{
		"large-calls2000":  {link: kbits(2000)},
		"large-calls512":   {link: kbits(512), lease: time.Minute},
		"large-calls-thin": {link: kbits(512), thin: true},
	} {
		story.link.Delay = 20 * time.Millisecond
		story.link.Queue = 2 * time.Second
		story.ssh = true
		story.bytes = 3 << 20
		story.run = farMount.uploadBesideAListing
		cases[name] = story
	}
	runSlowCases(t, cases)
}
