package admin

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/wire/poolpb"
	poolreport "dfs/pool/report"
	"dfs/pool/slot"
)

// diskPrefixMin is the least number of digits that may stand for a disk's id.
const diskPrefixMin = 4

// AddedDisk is the result of AddDisk.
type AddedDisk struct {
	ID, Node, Path string
	FreeBytes      uint64 // that the pool may take
	SharesStore    bool   // the node's store is on the same file system
	Known          bool   // the directory was a disk of this cluster before, and keeps its data

	Encryption DiskEncryption
}

// AddDisk gives a directory to the pool. dir is an absolute path on the machine of the node at addr.
func (c *Client) AddDisk(ctx context.Context, addr, dir string) (added AddedDisk, err error) {
	return c.addDisk(ctx, addr, dir, poolpb.DisksClient.Add)
}

// AddOrAdmitDisk is AddDisk, but an encrypted cluster also takes a disk that dfs cannot encrypt. That includes a plain
// disk that the node uses already.
func (c *Client) AddOrAdmitDisk(ctx context.Context, addr, dir string) (AddedDisk, error) {
	return c.addDisk(ctx, addr, dir, poolpb.DisksClient.AddOrAdmit)
}

func (c *Client) addDisk(ctx context.Context, addr, dir string,
	rpc method[poolpb.DisksClient, *poolpb.AddDiskRequest, *poolpb.AddDiskResponse],
) (added AddedDisk, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.leaderWait+changeTimeout)
	defer cancel()
	err = c.atDisks(addr, func(disks poolpb.DisksClient) error {
		r, err := rpc(disks, ctx, &poolpb.AddDiskRequest{Path: dir})
		if err == nil {
			added = AddedDisk{ID: slot.DiskID(r.GetId()).String(), Node: r.GetNode(), Path: r.GetPath(),
				FreeBytes: r.GetFreeBytes(), SharesStore: r.GetSharesStore(), Known: r.GetKnown(),
				Encryption: DiskEncryption(r.GetEncryption())}
		}
		return err
	})
	return added, err
}

// atDisks calls the member or storage node at addr.
func (c *Client) atDisks(addr string, call func(poolpb.DisksClient) error) error {
	conn, err := grpc.NewClient(cluster.DialTarget(addr), cluster.DialOptions(nil, transport.ForDisks(c.dial))...)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err = call(poolpb.NewDisksClient(conn)); errors.Is(err, errors.KindUnavailable) {
		return errors.New(errors.KindUnavailable, "the node at %s: %w (see: dfs status)", addr, err)
	}
	return err
}

// DrainDisk starts moving all data off a disk, or with undo lets the disk take data again. name is the disk's id, the
// first digits of the id, or NODE:PATH.
func (c *Client) DrainDisk(ctx context.Context, name string, undo bool) (notes []string, err error) {
	ids, err := c.resolveDisk(ctx, name)
	if err != nil {
		return nil, err
	}
	return changePool(ctx, c, poolpb.PoolAdminClient.Drain, &poolpb.DrainRequest{Disks: ids, Undo: undo})
}

// ForgetDisk takes a disk out of the pool; see DrainDisk for name. Without acceptLoss, it refuses a disk that may hold
// the last copy of some data, and first drains one that works. For one that is silent, but not known to have failed, it
// first scrubs the other disks if they have no redundancy. Either may take hours.
func (c *Client) ForgetDisk(ctx context.Context, name string, acceptLoss bool) (notes []string, err error) {
	return c.ForgetDiskWithProgress(ctx, name, acceptLoss, nil)
}

// ForgetDiskWithProgress is ForgetDisk that reports StepDraining and StepScrubbing. progress may be nil.
func (c *Client) ForgetDiskWithProgress(ctx context.Context, name string, acceptLoss bool,
	progress func(Event)) (notes []string, err error) {
	return c.forgetDisk(ctx, name, acceptLoss, progress, c.vacateDisk, c.scrubForSilentDisk)
}

// ForgetDiskWithoutScrub is ForgetDiskWithProgress that does not check the copies which remain.
func (c *Client) ForgetDiskWithoutScrub(ctx context.Context, name string, acceptLoss bool,
	progress func(Event)) (notes []string, err error) {
	return c.forgetDisk(ctx, name, acceptLoss, progress, c.vacateDisk)
}

// forgetDisk takes the precautions in their order, unless the loss is accepted.
func (c *Client) forgetDisk(ctx context.Context, name string, acceptLoss bool, progress func(Event),
	precautions ...func(context.Context, string, func(Event)) error) (notes []string, err error) {
	ids, err := c.resolveDisk(ctx, name)
	if err != nil {
		return nil, err
	}
	if !acceptLoss {
		check := &poolpb.ForgetRequest{Disks: ids, CheckOnly: true}
		if _, err := changePool(ctx, c, poolpb.PoolAdminClient.Forget, check); err != nil {
			return nil, err
		}
		for _, take := range precautions {
			if err := take(ctx, name, progress); err != nil {
				return nil, err
			}
		}
	}
	return changePool(ctx, c, poolpb.PoolAdminClient.Forget, &poolpb.ForgetRequest{Disks: ids, AcceptLoss: acceptLoss})
}

// scrubForSilentDisk finds damage that only this disk could repair, if it came back.
func (c *Client) scrubForSilentDisk(ctx context.Context, name string, progress func(Event)) error {
	pool, err := c.settledPool(ctx)
	if err != nil {
		return err
	}
	disk, err := findDisk(pool, name)
	mayHelp := disk.Segments > 0 && disk.State != poolreport.Failed && disk.State != poolreport.Refused
	if err != nil || !mayHelp || pool.SurvivesDisks > 0 {
		return err
	}
	return c.scrubPool(ctx, pool, "disk "+disk.ID, progress)
}

// vacateDisk drains a disk until it has no copies, or stops working.
func (c *Client) vacateDisk(ctx context.Context, name string, progress func(Event)) error {
	for hasBegun := false; ; hasBegun = true {
		pool, err := c.settledPool(ctx)
		if err != nil {
			return err
		}
		disk, err := findDisk(pool, name)
		switch {
		case err != nil || disk.Segments == 0 || !disk.State.Readable():
			return err
		case !hasBegun:
			if _, err := c.DrainDisk(ctx, disk.ID, false); err != nil {
				return err
			}
		}
		report(progress, drainEvent(pool, "", disk.UsedBytes))
		if err := retry.Sleep(ctx, 5*pollInterval); err != nil {
			return unfinished(err, "the disk is draining", "dfs disk forget "+disk.ID)
		}
	}
}

func (c *Client) resolveDisk(ctx context.Context, name string) ([]uint64, error) {
	pool, err := c.settledPool(ctx)
	if err != nil {
		return nil, err
	}
	disk, err := findDisk(pool, name)
	if err != nil {
		return nil, err
	}
	return diskIDs(disk)
}

// findDisk returns the one disk that name stands for. A path alone is no name: the same path often exists on each box.
// The mount point also names a disk that is its subdirectory for the pool.
func findDisk(pool *Pool, name string) (PoolDisk, error) {
	node, dir, _ := strings.Cut(name, ":")
	prefix := strings.ToLower(strings.TrimSpace(name))
	var found []PoolDisk
	var places []string
	for _, n := range pool.Nodes {
		for _, d := range n.Disks {
			byID := len(prefix) >= diskPrefixMin && strings.HasPrefix(d.ID, prefix)
			if byID || n.ID == node && slices.Contains(subdir.Pool.Places(path.Clean(dir)), d.Path) {
				found = append(found, d)
				places = append(places, fmt.Sprintf("%s (%s:%s, %s)", d.ID, n.ID, d.Path, d.State))
			}
		}
	}
	switch len(found) {
	case 0:
		return PoolDisk{}, refused(errors.KindNotExist, fmt.Sprintf("there is no disk %.200q", name),
			"give an id from dfs disk ls, or NODE:PATH")
	case 1:
		return found[0], nil
	}
	return PoolDisk{}, refused(errors.KindInvalid, fmt.Sprintf("%q fits the disks %s", name, strings.Join(places, ", ")),
		"give a whole id")
}

func diskIDs(disks ...PoolDisk) (ids []uint64, err error) {
	for _, d := range disks {
		id, err := strconv.ParseUint(d.ID, 16, 64)
		if err != nil {
			return nil, errors.New(errors.KindCorrupt, "the leader lists a disk with the id %q", d.ID)
		}
		ids = append(ids, id)
	}
	return ids, nil
}
