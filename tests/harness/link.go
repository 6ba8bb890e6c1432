package harness

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"

	"dfs/tests/support/hop"
)

const (
	ethernetMTU = 1500
	// congestionControl is the default of Debian and Ubuntu. The hosts use it, whichever the machine has.
	congestionControl = "cubic"
)

// connect makes the host's link to the switch.
func (h *Host) connect() {
	random := func(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(h.net.seed, stream<<32|uint64(h.index))) }
	ofLines := random(0)
	h.up = hop.New(random(1), func(packet []byte) { h.route(packet, ofLines) })
	// A packet that the host cannot take is lost, as in any network.
	h.down = hop.New(random(2), func(packet []byte) { _, _ = h.device.Write(packet) })
}

// SetLink shapes the host's link, until the next call or Network.Heal. The MTU outlasts
// Heal. The routes to the host get that MTU too, so that open connections adopt it.
func (h *Host) SetLink(link hop.Link) error {
	if mtu := cmp.Or(link.MTU, ethernetMTU); h.mtu.Swap(int64(mtu)) != int64(mtu) {
		if err := h.setRoutes(mtu); err != nil {
			return err
		}
	}
	h.up.Set(link.Up)
	h.down.Set(link.Down)
	return nil
}

// Traffic returns what has crossed the host's link.
func (h *Host) Traffic() hop.Traffic { return hop.Traffic{Up: h.up.Passed(), Down: h.down.Passed()} }

func (h *Host) setRoutes(mtu int) error {
	h.net.mu.RLock()
	hosts := h.net.hosts
	h.net.mu.RUnlock()
	var script strings.Builder
	fmt.Fprintf(&script, "link set dfs0 mtu %d\n", mtu)
	for _, peer := range hosts {
		if peer == h {
			continue
		}
		pathMTU := min(mtu, cmp.Or(int(peer.mtu.Load()), hostMTU))
		script.WriteString(routeTo(peer, pathMTU))
		if err := peer.runIP(routeTo(h, pathMTU)); err != nil {
			return err
		}
	}
	return h.runIP(script.String())
}

func routeTo(h *Host, mtu int) string {
	return fmt.Sprintf("route replace %s/32 dev dfs0 mtu %d congctl %s\n", h.Address, mtu, congestionControl)
}

// runIP runs lines of ip(8) on the host. A test uses its launcher, because a child of its own would flush the test's
// open files, and so wait for a mount whose link is broken.
func (h *Host) runIP(script string) error {
	if h.net.launcher != nil {
		_, out, err := h.net.launcher.run(context.Background(), h, nil, "sh", "-c", `echo "$0" | ip -batch -`, script)
		if err != nil {
			return fmt.Errorf("on host %s: %s: %w\n%s", h.Name, script, err, out)
		}
		return nil
	}
	cmd := exec.Command("nsenter", "--net="+h.Namespace(), "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("on host %s: %s: %w\n%s", h.Name, script, err, out)
	}
	return nil
}
