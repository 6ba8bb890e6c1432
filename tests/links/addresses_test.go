package links

import (
	"fmt"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// usePrivacyAddresses leaves a machine with one stable IPv6 address, and a temporary one that the kernel derives.
func usePrivacyAddresses(t *testing.T, m *harness.Machine, stable string) (temporary string) {
	t.Helper()
	m.Must(t, fmt.Sprintf(`set -e; cd /proc/sys/net/ipv6/conf/eth0; echo 2 >use_tempaddr; echo 0 >accept_dad
		ip address flush scope global; ip address add %s/64 dev eth0 mngtmpaddr`, stable), "")
	const show = `ip -6 -o address show temporary -tentative | grep -o 'fd00[^/]*'`
	m.Await(t, show, "fd00")
	return m.Must(t, show, "")
}

func TestTemporaryAddressesAreNotAdvertised(t *testing.T) {
	tier.Long(t)
	network := harness.NewNetwork(t, 1)
	a, b := harness.NewMachine(t, network, "a", ""), harness.NewMachine(t, network, "b", "")
	cable := "ip link add eth0 type veth peer name eth0 netns " + b.Namespace() // the switch has only IPv4
	if _, stderr, code, err := a.Run(time.Minute, nil, "sh", "-c", cable); code != 0 || err != nil {
		t.Fatal(stderr, err)
	}
	a.Must(t, "ip link set eth0 up", "")
	b.Must(t, "ip link set eth0 up", "")
	a.Await(t, "ip link show eth0", "state UP")
	usePrivacyAddresses(t, a, "fd00:1::a")
	temporary := usePrivacyAddresses(t, b, "fd00:1::b")

	a.Must(t, "dfs init && cat /etc/dfs/dfs.yaml", `advertise: .*\[fd00:1::a\]`)
	join := "dfs join " + a.Must(t, "dfs token create --role node", "")
	b.Must(t, "! "+join+" --advertise '["+temporary+"]'", "give its stable address fd00:1::b\n")
	b.Must(t, join+" && cat /etc/dfs/dfs.yaml", `advertise: .*\[fd00:1::b\]`)

	for _, moved := range []string{"fd00:1::c", "fd00:2::c"} {
		usePrivacyAddresses(t, b, moved)
		b.Must(t, "dfs status || true", "is now at "+moved+";")
	}
}
