package parse

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// DefaultPort is the port of an address that names none.
const DefaultPort = "7470"

const (
	scheme      = "dfs://"
	addressForm = "want host:port or host, such as boxa:7470, 10.0.0.1 or [fd00::1]:7470"
)

// Address reads one node address and returns it as host:port. The port may be left out, and dfs:// may precede the host.
//
// An input that is already host:port is returned byte for byte, because nodes store their addresses as they were typed.
// Compare addresses with SameAddress.
func Address(text string) (string, error) {
	s := strings.TrimSpace(text)
	if len(s) >= len(scheme) && strings.EqualFold(s[:len(scheme)], scheme) {
		s = s[len(scheme):]
	}
	if rest, ok := strings.CutSuffix(s, "/"); ok {
		s = strings.TrimSuffix(rest, ":") // NFS writes host:/
	}
	host, port, problem := splitAddress(s)
	if problem != "" {
		return "", invalid("node address %q %s", text, problem)
	}
	return net.JoinHostPort(host, port), nil
}

// splitAddress returns the host and port of s, or the end of a sentence that says what is wrong with s.
func splitAddress(s string) (host, port, problem string) {
	switch {
	case s == "":
		return "", "", "is empty; " + addressForm
	case strings.Contains(s, "://"):
		return "", "", "has a scheme other than dfs://; " + addressForm
	case strings.Contains(s, "/"):
		return "", "", "holds a path; " + addressForm
	case isDigits(s):
		return "", "", "is a port without a host; want host:port, such as boxa:" + s
	case isIPv6(s):
		if front, last, _ := strings.CutLast(s, ":"); isDigits(last) && isIPv6(front) {
			return "", "", "is ambiguous: its last part may be a port; want host:port with brackets, [" +
				front + "]:" + last + " or [" + s + "]:" + DefaultPort
		}
		s = "[" + s + "]:" + DefaultPort
	case !strings.Contains(s, ":") || strings.HasSuffix(s, "]"):
		s += ":" + DefaultPort
	}
	host, port, err := net.SplitHostPort(s)
	switch {
	case err == nil && host == "":
		return "", "", "lacks the host before the colon; " + addressForm
	case err != nil || !isIPv6(host) && strings.ContainsFunc(host, notInHostName):
		return "", "", "is not host:port; " + addressForm
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", "", "has the port " + strconv.Quote(port) + ", which is not a number from 1 to 65535; " + addressForm
	}
	return host, port, ""
}

func isIPv6(s string) bool {
	ip, err := netip.ParseAddr(s)
	return err == nil && ip.Is6() && !strings.ContainsFunc(ip.Zone(), notInHostName)
}

func notInHostName(r rune) bool {
	return unicode.IsSpace(r) || !unicode.IsPrint(r) || strings.ContainsRune(`:,;=@%[]"'`, r)
}

// ListenAddress is Address for a listener, which may also have an empty host (all interfaces) or the port 0.
func ListenAddress(text string) (string, error) {
	s := strings.TrimSpace(text)
	if _, _, err := net.SplitHostPort(s); err == nil && !strings.Contains(s, "/") {
		return s, nil
	}
	return Address(text)
}

// WithPorts completes the addresses that a program gives to the library. One that has a port stays as it is, because
// the program's own dialer may give it a meaning. Any other is read by Address.
func WithPorts(addrs []string) ([]string, error) {
	var complete []string
	for _, addr := range addrs {
		if _, port := HostPort(addr); !isDigits(port) {
			var err error
			if addr, err = Address(addr); err != nil {
				return nil, err
			}
		}
		complete = append(complete, addr)
	}
	return complete, nil
}

// SameAddress reports whether two host:port addresses differ only in spelling: in the case of a host name, in the
// notation of an IP address, or in a port's leading zeros. It asks no name server.
func SameAddress(a, b string) bool { return AddressKey(a) == AddressKey(b) }

// AddressKey returns one spelling for all addresses that SameAddress takes for equal. It is for map keys, not for storage.
func AddressKey(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String() // the zone names an interface, so its case counts
	} else {
		host = strings.ToLower(host)
	}
	return net.JoinHostPort(host, strings.TrimLeft(port, "0"))
}

// Addresses reads a list of node addresses, separated by commas or white space. A repeated address is an error, since
// another one was probably meant. A second spelling of an address is left out.
func Addresses(text string) ([]string, error) {
	var addrs []string
	for _, item := range items(text) {
		addr, err := Address(item)
		if err != nil {
			return nil, err
		}
		if slices.Contains(addrs, addr) {
			return nil, invalid("node address %q is given twice; name each node once, such as boxa,boxb,boxc", addr)
		}
		if !slices.ContainsFunc(addrs, func(a string) bool { return SameAddress(a, addr) }) {
			addrs = append(addrs, addr)
		}
	}
	if len(addrs) == 0 {
		return nil, invalid("no node addresses given; write them as host:port,host:port")
	}
	return addrs, nil
}

var spacedEquals = regexp.MustCompile(`\s*=\s*`)

// Members reads a list of ID=ADDRESS items, separated by commas or white space. It returns the addresses by node id.
func Members(text string) (map[string]string, error) {
	const form = "want a=host:port,b=host:port,…"
	members := map[string]string{}
	for _, item := range items(spacedEquals.ReplaceAllString(text, "=")) {
		id, value, _ := strings.Cut(item, "=")
		if id == "" || value == "" {
			return nil, invalid("member %q is not ID=ADDRESS; %s", item, form)
		}
		if _, twice := members[id]; twice {
			return nil, invalid("the list %q names node %s twice; %s", text, id, form)
		}
		addr, err := Address(value)
		if err != nil {
			return nil, err
		}
		members[id] = addr
	}
	if len(members) == 0 {
		return nil, invalid("the list %q names no node; %s", text, form)
	}
	return members, nil
}

// HostPort splits an address that this package has accepted. An empty address gives empty parts.
func HostPort(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr)
	return host, port
}

// Host returns the first result of HostPort.
func Host(addr string) string {
	host, _ := HostPort(addr)
	return host
}

// IsWildcard reports whether host stands for every interface.
func IsWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// IsLoopback reports whether host is on loopback whatever a name server says.
func IsLoopback(host string) bool {
	return strings.ToLower(host) == "localhost" || net.ParseIP(host).IsLoopback()
}
