// Package transport opens the connections between dfs processes: Listen for a node's port, and Dial for Raft and
// for every gRPC client. It lies below package mux.
//
// # TLS
//
// A cluster with certificates uses TLS 1.3 on every connection. A client connects through Dialer, and a node through
// its Guard:
//
//  1. The client checks the node's certificate: the CA, the cluster, the dates and the role node. No host name counts.
//  2. The node checks the client's certificate in the same way, for any role, and asks whether its key is enrolled.
//  3. The node sends a ruling, which names the cause of a refusal.
//  4. The node checks the certificate's end and the enrolment again every second, and closes the connection if
//     either fails.
//
// # The local socket
//
// With TLS, a client in a node's network namespace connects through a Unix socket, which is named after the node's
// address. After step 1, each side states its process inside TLS, and the other compares that with what the kernel says
// of the socket. If both agree, the connection goes on without the cipher. After any failure, the client uses TCP.
//
// # Host names
//
// A dial is limited to a few seconds, but the system's resolver waits 5 seconds for a silent name server before it
// asks the next. Dial therefore keeps lookups apart from dials:
//
//   - A lookup outlives the dial that started it. Concurrent dials share it, and the next dial uses its result.
//   - If a name server is silent for nextServerAfter, the next one is asked as well.
//   - The last good addresses of a name are kept. Every dial refreshes them, but waits at most refreshWait for that.
//   - The address that last passed TLS stays as a fallback, whatever the name servers say.
//   - StoreHosts and LoadHosts carry them over a restart, because the name server may itself depend on dfs.
package transport

import (
	"context"
	stderrors "errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"dfs/internal/base/errors"
)

// nextAddressAfter is the head start of one address of a name over the next, as in RFC 8305.
const nextAddressAfter = 250 * time.Millisecond

// names is the process's one resolver, so that Raft and gRPC share what is known of a name.
var names = newResolver(lookup)

// Dial connects to host:port. If the host has several addresses, the first that accepts is used.
func Dial(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, names, addr) }

func dial(ctx context.Context, r *resolver, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, errors.New(errors.KindInvalid, "%w; write it as host:port", err)
	}
	ips, err := r.resolve(ctx, host)
	if err != nil {
		return nil, err
	}
	return race[net.Conn]{
		attempts: len(ips),
		stagger:  nextAddressAfter,
		try: func(ctx context.Context, i int) (net.Conn, error) {
			if open, ok := ctx.Value(openSocketKey{}).(OpenSocket); ok {
				return open(ctx, ips[i], port)
			}
			return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(ips[i].String(), port))
		},
		discard: func(c net.Conn) { c.Close() },
	}.run(ctx)
}

// Resolve returns the addresses that Dial would try for host, which is a name or an IP address.
// Errors are KindUnavailable.
func Resolve(ctx context.Context, host string) ([]netip.Addr, error) { return names.resolve(ctx, host) }

// Listen opens a TCP port. An empty host means every interface; of a name's addresses the first IPv4 one is preferred.
// A port in use is KindBusy. Every error names the cause and the cure.
func Listen(addr string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, errors.New(errors.KindInvalid, "listening: %w; write it as host:port", err)
	}
	if host != "" {
		ips, err := Resolve(context.Background(), host)
		if err != nil {
			return nil, errors.New(errors.KindOf(err), "listening on %s: %w", addr, err)
		}
		host = ListenIP(ips).String()
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, port))
	kind, cure := errors.KindIO, ""
	switch {
	case err == nil:
		return l, nil
	case stderrors.Is(err, syscall.EADDRINUSE):
		kind, cure = errors.KindBusy, "; is another node or program using that port?"
	case stderrors.Is(err, syscall.EADDRNOTAVAIL):
		kind, cure = errors.KindInvalid, "; "+host+" is not an address of this machine: use one that \"ip address\" lists"
	case stderrors.Is(err, syscall.EACCES):
		kind, cure = errors.KindInvalid, "; a port below 1024 needs privileges: use a higher one, such as 7470"
	}
	return nil, errors.New(kind, "listening on %s: %w%s", addr, err, cure)
}

// ListenIP returns the one of a name's addresses that Listen binds. The list must not be empty.
func ListenIP(ips []netip.Addr) netip.Addr {
	for _, ip := range ips {
		if ip.Is4() {
			return ip
		}
	}
	return ips[0]
}
