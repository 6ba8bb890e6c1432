package setup

import (
	"net/netip"
	"testing"
)

func TestStableAddress(t *testing.T) {
	own := parseIPv6Addresses(`fe800000000000000000000000000001 02 40 20 80     eth0
fd000001000000000000000000000001 02 40 00 20     eth0
fd000002000000000000000000000001 02 40 00 00     eth0
fd00000300000000000000000000aaaa 02 40 00 01     eth0
fd00000300000000000000000000dddd 02 40 00 c8     eth0
fd000003000000000000000000000001 02 80 00 00     eth0
fd00000400000000000000000000aaaa 03 40 00 01    wlan0
fd00 garbage
`)
	for name, c := range map[string]struct{ ip, want string }{
		"temporary":            {"fd00:3::aaaa", "fd00:3::1"},
		"of a former prefix":   {"fd00:1::1", "fd00:2::1"},
		"stable":               {"fd00:3::1", "fd00:3::1"},
		"without a stable one": {"fd00:4::aaaa", "fd00:4::aaaa"},
		"link-local":           {"fe80::1", "fe80::1"},
		"IPv4":                 {"10.0.0.5", "10.0.0.5"},
	} {
		if got := stableAmong(own, netip.MustParseAddr(c.ip)); got.String() != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}
