package identity

import (
	"context"

	"golang.org/x/sync/errgroup"

	"dfs/internal/base/version"
)

// CheckVersion fails with KindTooNew if this node cannot run beside the node of the card.
func (d *Discovery) CheckVersion(c *Card) error {
	return version.Check(version.Program{Name: "node " + string(c.Node), Version: c.Version},
		version.This("node "+string(d.Self.Record().Node)))
}

// CheckVersions is CheckVersion for each member that replies. Raft's own greeting has no version.
func (d *Discovery) CheckVersions(ctx context.Context, members []string) error {
	ctx, cancel := context.WithTimeout(ctx, listedWait)
	defer cancel()
	probes, ctx := errgroup.WithContext(ctx)
	for _, addr := range members {
		probes.Go(func() error {
			if c, err := d.Probe(ctx, addr); err == nil && c.Cluster == d.Self.Cluster() {
				return d.CheckVersion(c)
			}
			return nil
		})
	}
	return probes.Wait()
}
