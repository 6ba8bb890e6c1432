package cluster

import (
	"context"
	stderrors "errors"
	"net"
	"strings"

	"dfs/internal/base/errors"
	"dfs/internal/net/transport"
)

// CheckHosts returns an error of KindUnavailable if the resolver says of every host in addrs that it does not exist.
// Any other outcome, a silent name server included, is left to the dial to report.
func CheckHosts(ctx context.Context, addrs []string) error {
	var hosts []string
	for _, addr := range addrs {
		host, _, _ := net.SplitHostPort(addr)
		if _, err := transport.Resolve(ctx, host); !stderrors.Is(err, transport.ErrUnknownHost) {
			return nil
		}
		hosts = append(hosts, host)
	}
	return errors.New(errors.KindUnavailable,
		"unknown host %s: %s", strings.Join(hosts, ", "), transport.UnknownHostAdvice)
}
