package setup

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/internal/client/config"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
)

// The parts of a network, as lines for the shell. A card is a veth that sysfs shows with a device.
const (
	networkFunctions = `mount -t sysfs none /sys
		up() { ip link set $1 up; [ -z "$2" ] || ip address add $2 dev $1; }
		veth() { ip link add $1 type veth peer name $1-peer; up $1-peer; up $1 $2; }
		card() { veth $1 $2; mount -t tmpfs none /sys/class/net/$1; mkdir /sys/class/net/$1/device; }
		bridge() { ip link add $1 type bridge; ip link set $2 master $1; up $1 $3; }
		`
	docker     = "veth veth1; bridge docker0 veth1 172.17.0.1/16\n"
	lan        = "card eth0 192.168.1.5/24\n"
	lanDefault = lan + "ip route add default via 192.168.1.1 metric 100\n"
	vpn        = "up tun0 10.8.0.7/24\n"
	vpnDefault = vpn + "ip route add default via 10.8.0.1 metric 50\n"
	tailscale  = "up tun0 100.64.0.9/32; ip rule add lookup 52; ip route add 100.64.0.1 dev tun0 table 52\n"
)

// onNetwork repeats a subtest in a process with namespaces of its own, which no packet can leave. Only there does it
// run the script, and call check. The devices tun0 and tap0 exist.
func onNetwork(t *testing.T, name, script string, check func(t *testing.T)) {
	const variable = "DFS_TEST_HAS_OWN_NETWORK"
	t.Run(name, func(t *testing.T) {
		if os.Getenv(variable) == "" {
			machine.Need(t, machine.TUN)
			again := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run", "^"+t.Name()+"$")
			again.Env = append(os.Environ(), variable+"=1")
			again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
			output, _ := again.CombinedOutput() // it has the verdict
			expect.Contains(t, string(output), "--- PASS: "+t.Name())
			return
		}
		for device, mode := range map[string]uint16{"tun0": unix.IFF_TUN, "tap0": unix.IFF_TAP} {
			request := expect.Value(unix.NewIfreq(device))
			request.SetUint16(mode)
			held := expect.Value(unix.Open("/dev/net/tun", unix.O_RDWR, 0)) // its carrier lasts as long as this process
			expect.NoError(t, unix.IoctlIfreq(held, unix.TUNSETIFF, request))
		}
		const awaitCarriers = "\nwhile ip link | grep -q NO-CARRIER; do sleep 0.01; done" // the kernel reports them later
		smalldisk.Run(t, "timeout", "60", "sh", "-ec", networkFunctions+script+awaitCarriers)
		check(t)
	})
}

func TestAdvertisedAddress(t *testing.T) {
	for _, test := range []struct{ name, network, member, want string }{
		{name: "a VPN has the first default route", network: lanDefault + vpnDefault, want: "192.168.1.5"},
		{name: "a VPN has the only default route", network: docker + lan + vpnDefault, want: "192.168.1.5"},
		{name: "a VPN has half of all", network: lanDefault + vpn + "ip route add 0.0.0.0/1 via 10.8.0.1", want: "192.168.1.5"},
		{name: "a VPN on Ethernet", network: lanDefault + "up tap0 10.8.0.7/24; ip route add default via 10.8.0.1", want: "192.168.1.5"},
		{name: "a kill switch", network: lanDefault + "veth kill0 100.85.0.1/24; ip route add default dev kill0", want: "192.168.1.5"},
		{name: "no default route", network: tailscale + docker + "veth flannel 10.42.0.0/32\n" + lan, want: "192.168.1.5"},
		{name: "two default routes", want: "192.168.1.5",
			network: "card wlan0 192.168.2.5/24; ip route add default via 192.168.2.1 metric 600\n" + lanDefault},
		{name: "a second card", network: "card eth1 10.0.0.5/24\n" + lanDefault, want: "192.168.1.5"},
		{name: "a bridge carries the LAN", network: vpnDefault + docker + "card eth0; bridge br0 eth0 192.168.1.5/24", want: "192.168.1.5"},
		{name: "a container", network: vpnDefault + docker + "veth eth0 192.168.1.5/24", want: "192.168.1.5"},
		{name: "a bridge in a container", want: "192.168.1.5",
			network: vpn + docker + "veth eth0; bridge br0 eth0 192.168.1.5/24; ip route add default via 192.168.1.1"},
		{name: "both families", network: "card eth0 'fd00::5/64 nodad'; up eth0 192.168.1.5/24", want: "192.168.1.5"},
		{name: "link-local only", network: vpn + "card eth0 169.254.1.5/16", want: "10.8.0.7"},
		{name: "only IPv6 on the card", network: docker + vpn + "card eth0 'fd00::5/64 nodad'", want: `\[fd00::5\]`},
		{name: "only a tunnel", network: docker + vpn, want: "10.8.0.7"},
		{name: "two tunnels", network: vpnDefault + "up tap0 10.147.17.5/24", want: "10.147.17.5"},
		{name: "no link", network: lan + "ip link set eth0-peer down; ip link set eth0 down; up lo", want: "this machine has no address"},

		{name: "a member on the LAN", network: lanDefault + vpnDefault, member: "192.168.1.6", want: "192.168.1.5"},
		{name: "a member in the VPN", network: lanDefault + tailscale, member: "100.64.0.1", want: "100.64.0.9"},
		{name: "a VPN also leads to the LAN", member: "192.168.1.6", want: "192.168.1.5",
			network: lanDefault + tailscale + "ip route add 192.168.1.0/24 dev tun0 table 52"},
	} {
		onNetwork(t, test.name, test.network, func(t *testing.T) {
			var members []string
			if test.member != "" {
				members = []string{test.member + ":7470"}
			}
			a, err := chooseAddresses(t.Context(), "", "", members)
			if err != nil {
				a.advertise = err.Error()
			}
			expect.Match(t, "^"+test.want+"[: ]", a.advertise)
			device, isOffLAN := InterfaceOf(a.advertise)
			if (device == "") != (err != nil) || isOffLAN != (device == "tun0" || device == "tap0") {
				t.Errorf("%s is on %q, off the LAN: %v", a.advertise, device, isOffLAN)
			}
		})
	}
}

func TestAdviceAfterAMove(t *testing.T) {
	for _, test := range []struct{ name, network, old, peer, former, want string }{
		{name: "a lone box has advertised its VPN", network: lanDefault + vpnDefault, old: "10.8.0.6", want: "192.168.1.5"},
		{name: "a lone box is on a new LAN", network: lanDefault + vpnDefault, old: "192.168.0.5", want: "192.168.1.5"},
		{name: "all boxes are on a new LAN", network: lanDefault + vpnDefault, old: "192.168.0.5", peer: "192.168.0.6", want: "192.168.1.5"},
		{name: "the cluster is in the VPN", network: lanDefault + vpnDefault, old: "10.8.0.6", peer: "10.8.0.2", want: "10.8.0.7"},
		{name: "the cluster is in a mesh", network: lanDefault + tailscale, old: "100.64.0.5", peer: "100.64.0.1", want: "100.64.0.9"},
		{name: "it has moved before", network: lanDefault + vpnDefault, old: "10.8.0.6", former: "10.8.0.5", want: "192.168.1.5"},
		{name: "a second card has moved", network: lanDefault + "card eth1 10.0.0.5/24", old: "10.0.0.4", want: "10.0.0.5"},
		{name: "only a tunnel", network: vpnDefault, old: "10.8.0.6", want: "10.8.0.7"},
	} {
		onNetwork(t, test.name, test.network, func(t *testing.T) {
			own := test.old + ":7470"
			c := &config.Config{Dir: t.TempDir(), Server: []config.Setting{{Key: "advertise", Value: own}}}
			if test.peer != "" {
				c.Cluster = []string{test.peer + ":7470"}
			}
			if test.former != "" {
				c.Cluster = []string{test.former + ":7470"}
				expect.NoError(t, os.Mkdir(c.CredentialsDir(), 0o700))
				expect.NoError(t, c.RememberMembers([]string{own}))
			}
			expect.Match(t, "is (now )?at "+test.want+";", MoveAdvice(t.Context(), own, c))
		})
	}
}
