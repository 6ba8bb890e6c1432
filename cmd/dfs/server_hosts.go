package main

import (
	"context"

	"dfs/internal/client/config"
	"dfs/internal/net/transport"
	"dfs/node"
)

// hostsDir returns where a node stores the addresses of host names. An encrypted node needs them while its data
// directory is locked. configured is nil for a plain node.
func hostsDir(opt node.Options, configured *config.Config) string {
	if configured == nil {
		return opt.Data
	}
	return configured.CredentialsDir()
}

// keepHosts stores the addresses of a node's peers until ctx ends. That includes the peers that it has never dialled,
// as two followers may need each other after a restart.
func keepHosts(ctx context.Context, opt node.Options, configured *config.Config, peers func() []string) {
	withOwn := func() []string { return append(peers(), opt.Advertise, opt.Listen) }
	transport.KeepHosts(ctx, hostsDir(opt, configured), withOwn, func(err error) {
		opt.Logger.Warn("cannot store the addresses of host names, so the next start needs a name server",
			"because", err)
	})
}
