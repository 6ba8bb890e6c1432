package cluster

import (
	"net"
	"net/netip"
	"testing"
)

func TestWhatCountsAsARelay(t *testing.T) {
	tcp := func(addr string) net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(addr)) }
	for name, c := range map[string]struct {
		local, remote, seen string
		want                bool
	}{
		"on the node":         {local: "127.0.0.1:5", remote: "127.0.0.1:1", seen: "127.0.0.1:5"},
		"another zone":        {local: "[fe80::1%a]:5", remote: "[fe80::1%a]:1", seen: "[fe80::1%b]:5"},
		"NAT":                 {local: "198.51.100.2:5", remote: "203.0.113.1:1", seen: "203.0.113.9:6"},
		"no address":          {local: "127.0.0.1:5", remote: "127.0.0.1:1", seen: "pipe"},
		"ssh -L to the node":  {local: "127.0.0.1:5", remote: "127.0.0.1:1", seen: "127.0.0.1:6", want: true},
		"ssh -L to a gateway": {local: "127.0.0.1:5", remote: "127.0.0.1:1", seen: "203.0.113.9:6", want: true},
		"ssh -R":              {local: "198.51.100.2:5", remote: "203.0.113.9:1", seen: "[::1]:6", want: true},
		"a transparent one":   {local: "198.51.100.2:5", remote: "203.0.113.1:1", seen: "203.0.113.1:6", want: true},
	} {
		if got := isRelayed(tcp(c.local), tcp(c.remote), c.seen); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
