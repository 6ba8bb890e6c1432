package cluster

import (
	"context"
	stderrors "errors"
	"net"
	"strings"

	"dfs/internal/base/errors"
)

// CheckHosts returns an error of KindUnavailable if the resolver says of every host in addrs that it does not exist.
// Any other outcome, a silent name server included, is left to the dial to report.
func CheckHosts(ctx context.Context, addrs []string) error {
	var hosts []string
	for _, addr := range addrs {
		host, _, _ := net.SplitHostPort(addr)
		_, err := net.DefaultResolver.LookupHost(ctx, host)
		if lookup := new(net.DNSError); !stderrors.As(err, &lookup) || !lookup.IsNotFound {
			return nil
		}
		hosts = append(hosts, host)
	}
	return errors.New(errors.KindUnavailable,
		"unknown host %s: check the spelling, add the name to DNS or /etc/hosts, or give the node's IP address", strings.Join(hosts, ", "))
}
