package setup

import (
	"net/netip"
	"strings"
	"testing"
)

func TestBestAddress(t *testing.T) {
	const routes = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n" +
		"docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n" +
		"eth0\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0\n"
	for list, want := range map[string]string{
		"lo=127.0.0.1 docker0=172.17.0.1 eth0=fd00::5 eth0=10.0.0.5": "10.0.0.5",
		"docker0=172.17.0.1 eth0=fe80::1 eth0=fd00::5":               "fd00::5",
		"lo=127.0.0.1 wg0=fd00::7 wg0=10.9.0.7":                      "10.9.0.7",
		"lo=127.0.0.1 lo=::1 eth0=fe80::1":                           "invalid IP",
	} {
		var candidates []candidate
		for item := range strings.FieldsSeq(list) {
			device, ip, _ := strings.Cut(item, "=")
			candidates = append(candidates, candidate{device, netip.MustParseAddr(ip)})
		}
		if got, err := bestAddress(candidates, defaultRouteDevice(routes)); got.String() != want || got.IsValid() != (err == nil) {
			t.Errorf("%s: got %v, %v; want %s", list, got, err, want)
		}
	}
}

func TestChooseAddresses(t *testing.T) {
	for _, c := range []struct{ listen, advertise, want string }{
		{"", "", "127.0.0.1:7470 127.0.0.1:7470"}, // the member is on loopback
		{"127.0.0.2", "", "127.0.0.2:7470 127.0.0.2:7470"},
		{":7480", "", ":7480 127.0.0.1:7480"},
		{"", "boxa:7480", ":7480 boxa:7480"},
		{"0.0.0.0", "boxa", "0.0.0.0:7470 boxa:7470"},
		{"127.0.0.1:0", "", "has no port from 1 to 65535"},
		{"7470", "", "is a port without a host"},
		{"", "0.0.0.0", "stands for every interface"},
	} {
		a, err := chooseAddresses(t.Context(), c.listen, c.advertise, []string{"127.0.0.1:7471"})
		if err == nil && a.listen+" "+a.advertise != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("--listen %q --advertise %q: got %v, %v; want %s", c.listen, c.advertise, a, err, c.want)
		}
	}
	local := addresses{"127.0.0.1:7470", "127.0.0.1:7470"}
	if err := local.check(t.Context(), netip.MustParseAddr("10.0.0.5")); err == nil {
		t.Error("a node on loopback may join a cluster on other machines")
	}
}
