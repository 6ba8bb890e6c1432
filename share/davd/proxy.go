package davd

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"

	"dfs/share"
)

// ParsePrefix reads the path of the share's URL, and returns it as Options.Prefix.
func ParsePrefix(text string) (string, error) {
	prefix, err := url.PathUnescape(strings.TrimSpace(text))
	if err != nil || strings.ContainsAny(text, `:?#\`) || slices.Contains(strings.Split(prefix, "/"), "..") {
		return "", fmt.Errorf("%q is not the path of a URL, such as /dav", text)
	}
	return strings.TrimSuffix(clean(prefix), "/"), nil
}

// ParseProxy reads an IP address or a network.
func ParseProxy(text string) (netip.Prefix, error) {
	text = strings.TrimSpace(text)
	if addr, err := netip.ParseAddr(strings.Trim(text, "[]")); err == nil {
		return netip.PrefixFrom(addr.Unmap(), addr.Unmap().BitLen()), nil
	}
	network, err := netip.ParsePrefix(text)
	if err != nil {
		return network, fmt.Errorf("%q is not an IP address or a network, such as 127.0.0.1 or 10.0.0.0/24", text)
	}
	return network, nil
}

func clean(name string) string { return path.Clean("/" + name) }

// pathOf returns the path in the share that a URL names. ok is false outside the prefix.
func (o Options) pathOf(u *url.URL) (_ string, ok bool) {
	name := clean(u.Path)
	return clean(strings.TrimPrefix(name, o.Prefix)), contains(clean(o.Prefix), name)
}

// hrefBelow is the inverse of pathOf.
func hrefBelow(prefix, name string, isDir bool) string {
	if isDir && name != "/" {
		name += "/"
	}
	return (&url.URL{Path: prefix + name}).EscapedPath()
}

func (o Options) trusts(addr netip.Addr) bool {
	return slices.ContainsFunc(o.TrustedProxies, func(network netip.Prefix) bool { return network.Contains(addr) })
}

func (o Options) isProxied(r *http.Request) bool { return o.trusts(share.Peer(r.RemoteAddr)) }

// clientOf returns the nearest address that is no trusted proxy. A client can forge those before it.
func (o Options) clientOf(r *http.Request) netip.Addr {
	client := share.Peer(r.RemoteAddr)
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for _, hop := range slices.Backward(hops) {
		addr, err := netip.ParseAddr(strings.TrimSpace(hop))
		if err != nil || !o.trusts(client) {
			break
		}
		client = addr.Unmap().WithZone("")
	}
	return client
}

// isOwnHost reports whether a URL in a request names this server. A proxy may have replaced the header Host, or
// removed its port.
func (o Options) isOwnHost(r *http.Request, u *url.URL) bool {
	withoutPort := strings.TrimSuffix(u.Host, ":"+u.Port())
	isNamed := strings.EqualFold(u.Host, r.Host) || strings.EqualFold(withoutPort, r.Host)
	return u.Host == "" || isNamed || o.isProxied(r)
}
