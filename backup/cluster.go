package backup

import (
	"context"
	stderrors "errors"
	"slices"
	"time"

	"dfs/backup/archive"
	"dfs/blockstore"
	"dfs/blockstore/blockrpc"
	"dfs/fs/fsimage/logical"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/net/cluster"
	"dfs/internal/vocab/selfcheck"
	"dfs/pool"
	"dfs/pool/poolrpc"
)

// hedgeAfter is how long a backup's reader should wait for a replica before it also asks another. A backup keeps the
// disks busy, so its reads queue. Repeating them early would only add to the queues.
const hedgeAfter = time.Second

// Cluster is the source of a backup.
type Cluster struct {
	ID             string
	Reader         blockstore.SnapshotReader
	Pool           pool.Reader                           // nil if the cluster has no pool
	LastRevival    func(context.Context) (uint64, error) // see logical.Store
	Runs           Runs
	CreateSnapshot func(ctx context.Context, name string) error
	RemoveSnapshot func(ctx context.Context, name string) error
	// Fsck describes the first damage in a snapshot that a backup copies, or returns "". If it fails or is nil, the
	// backup stays Unchecked.
	Fsck func(ctx context.Context, snapshot string, without archive.LeftOut) (damage string, _ error)
	// ReportFailure makes dfs status name a machine.
	ReportFailure func(context.Context, selfcheck.Failure) error
	IsOnMember    bool   // the backup runs on the machine of a member
	Node          string // in which the backup runs; empty for a command
	// PoolClient is Pool with all its methods. Connect sets it also for a cluster without a pool.
	PoolClient *poolrpc.Client
}

// ReportFailedCheck makes dfs status name this machine if a run has ended with archive.ErrFailedCheck.
func (c Cluster) ReportFailedCheck(ctx context.Context, result error, to flow.Reporter) {
	if !stderrors.Is(result, archive.ErrFailedCheck) {
		return
	}
	if err := c.ReportFailure(ctx, selfcheck.Failure{Check: selfcheck.Backup, Machine: c.Node}); err != nil {
		to.Noticef("warning: dfs status will not show that this machine has failed a check: %v", err)
	}
}

// Logical returns the cluster's snapshots as a backup holds them.
func (c Cluster) Logical() logical.Store {
	return logical.Store{Reader: c.Reader, Pool: c.Pool, LastRevival: c.LastRevival}
}

// FindSnapshot returns the snapshot with the given name.
func FindSnapshot(snapshots []blockstore.Snapshot, name string) (blockstore.Snapshot, error) {
	i := slices.IndexFunc(snapshots, func(s blockstore.Snapshot) bool { return s.Name == name })
	if i < 0 {
		return blockstore.Snapshot{}, errors.New(errors.KindNotExist, "there is no snapshot %q; see dfs snapshot ls", name)
	}
	return snapshots[i], nil
}

// Result describes a finished run.
type Result struct {
	Header  archive.Header // of the newest backup
	Number  int            // in its directory
	Path    string
	Resumed bool   // an interrupted backup was finished first
	Read    uint64 // bytes of blocks read from the cluster
	Written uint64 // bytes written to the target
	// Incomplete says that the newest backup has zeros in place of data that the cluster has lost.
	Incomplete bool
}

// Connector opens new connections to a cluster.
type Connector func(context.Context) (_ Cluster, disconnect func(), _ error)

// Connect sets Reader and the fields of the pool. The caller calls disconnect before it closes cl.
func (c *Cluster) Connect(ctx context.Context, cl *cluster.Cluster) (disconnect func(), err error) {
	patient := blockrpc.ClientOptions{HedgeMin: hedgeAfter, HedgeMax: hedgeAfter}
	if c.Reader, err = blockrpc.NewSnapshotReader(cl, patient); err != nil {
		return nil, err
	}
	client := poolrpc.Dial(cl, poolrpc.Options{})
	space, err := flow.Fetch(ctx, client.Space)
	if err != nil {
		client.Close()
		return nil, err
	}
	c.PoolClient = client
	if space.Enabled {
		c.Pool, c.LastRevival = client, client.LastRevival
	}
	return client.Close, nil
}
