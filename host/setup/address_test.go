package setup

import (
	"net/netip"
	"strings"
	"testing"
)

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
