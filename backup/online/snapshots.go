package online

import (
	"context"
	"slices"

	"dfs/admin"
	"dfs/backup"
	"dfs/blockstore"
	"dfs/internal/client/config"
	"dfs/internal/client/selfcheckrpc"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/node/maintenance"
)

// Snapshots is open connections for reading a cluster's snapshots.
type Snapshots struct {
	backup.Cluster
	connections *cluster.Cluster
	disconnect  func()
}

// OpenSnapshots connects to the store and the pool. The caller closes the result.
func (c Cluster) OpenSnapshots(ctx context.Context) (*Snapshots, error) {
	cl, err := c.Dial(ctx)
	if err != nil {
		return nil, err
	}
	source := backup.Cluster{
		ID:             cl.ID(),
		IsOnMember:     slices.ContainsFunc(cl.Members(), func(m cluster.Member) bool { return cluster.SameHost(m.Address) }),
		Runs:           maintenance.BackupRuns{Cluster: cl},
		Fsck:           c.fsck,
		ReportFailure:  func(ctx context.Context, f selfcheck.Failure) error { return selfcheckrpc.Send(ctx, cl, f) },
		RemoveSnapshot: c.Admin.RemoveSnapshot,
		CreateSnapshot: func(ctx context.Context, name string) error {
			_, err := c.Admin.CreateSnapshot(ctx, name)
			return err
		},
	}
	disconnect, err := source.Connect(ctx, cl)
	if err != nil {
		cl.Close()
		return nil, err
	}
	return &Snapshots{Cluster: source, connections: cl, disconnect: disconnect}, nil
}

// Close closes the connections.
func (s *Snapshots) Close() {
	s.disconnect()
	s.connections.Close()
}

// View returns the view of the snapshot with the given name.
func (s *Snapshots) View(ctx context.Context, name string) (blockstore.View, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	snapshots, err := s.Reader.Snapshots(ctx)
	if err != nil {
		return 0, err
	}
	found, err := backup.FindSnapshot(snapshots, name)
	return found.View, err
}

// NamedOrTemporary returns name. If name is empty, it takes a snapshot that lasts until release, and returns its name.
func (c Cluster) NamedOrTemporary(ctx context.Context, name, purpose string) (_ string, release func(), _ error) {
	if name != "" {
		return name, func() {}, nil
	}
	taken, release, err := c.Admin.TemporarySnapshot(ctx, purpose)
	return taken.Name, release, err
}

// Connector is OpenSnapshots for a process that reads snapshots now and then, and keeps no connection in between.
func Connector(to *config.Target) backup.Connector {
	return func(ctx context.Context) (backup.Cluster, func(), error) {
		client, err := admin.Dial(ctx, to.Addrs, admin.Options{Dial: to.Dial})
		if err != nil {
			return backup.Cluster{}, nil, err
		}
		source, err := Cluster{Admin: client, Target: to}.OpenSnapshots(ctx)
		if err != nil {
			client.Close()
			return backup.Cluster{}, nil, err
		}
		disconnect := func() {
			source.Close()
			client.Close()
		}
		return source.Cluster, disconnect, nil
	}
}
