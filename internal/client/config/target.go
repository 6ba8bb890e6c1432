package config

import (
	"context"
	"net"

	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/enrol"
	"dfs/internal/net/transport"
)

// Target is a cluster and the way to reach it.
type Target struct {
	Addrs []string // of some nodes; never empty
	// Config is the configuration that Credentials come from. Both are nil for a plain cluster.
	Config      *Config
	Credentials *pki.Credentials
	// Dial opens a TLS connection to a node. It is nil for a plain cluster.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
}

// Resolve finds the cluster of a command. dir is the value of --config, or "". addrs are the addresses that the user
// gave, if any.
//
//	addrs   configuration                      result
//	none    any                                its addresses, TLS
//	some    named by dir or $DFS_CONFIG        addrs, TLS
//	some    a default one that has one of them addrs, TLS
//	some    another default one, or none       addrs, plain
//
// The choice uses no network, so no peer can talk a client into a plain connection. For the same reason a configuration
// that cannot be read is an error even if addrs are given.
func Resolve(dir string, addrs []string) (*Target, error) {
	c, err := Find(dir)
	if err != nil {
		return nil, err
	}
	return resolve(c, addrs)
}

func resolve(c *Config, addrs []string) (*Target, error) {
	switch {
	case c == nil && len(addrs) == 0:
		return nil, errors.New(errors.KindInvalid, "no node addresses given, and this machine has no configuration: "+
			"write the addresses as host:port,host:port, or run dfs login")
	case c == nil || len(addrs) > 0 && !c.Explicit && !c.Owns(addrs):
		return &Target{Addrs: addrs}, nil
	}
	return c.Target(addrs)
}

// Target loads the credentials for connections to addrs, or to the known addresses if there are none.
func (c *Config) Target(addrs []string) (*Target, error) {
	if len(addrs) == 0 {
		addrs = c.Addresses()
	}
	if len(addrs) == 0 {
		return nil, errors.New(errors.KindInvalid, "%s names no node: add a line such as cluster: [10.0.0.1:7470]", c.File())
	}
	creds, err := enrol.Open(c.CredentialsDir())
	if errors.Is(err, errors.KindAccess) {
		return nil, errors.New(errors.KindAccess, "%w; run the command with sudo, or get credentials of your own with dfs login", err)
	} else if err != nil {
		return nil, err
	}
	transport.LoadHosts(c.CredentialsDir())
	return &Target{Addrs: addrs, Config: c, Credentials: creds, Dial: transport.Dialer(creds)}, nil
}
