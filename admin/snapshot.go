package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
	"dfs/wal"
)

// Snapshot is a read-only version of the whole file system.
type Snapshot struct {
	Name      string    `json:"name"`
	Index     uint64    `json:"index"`      // in the log; its blockstore.View
	Time      time.Time `json:"time"`       // on the leader's clock
	UsedBytes uint64    `json:"used_bytes"` // in the store
	// HeldBytes is the space that only this snapshot needs, and that its removal frees.
	HeldBytes uint64 `json:"held_bytes"`
	// PoolHeldBytes is the part of HeldBytes that lies in the pool.
	PoolHeldBytes uint64 `json:"pool_held_bytes"`
}

// CreateSnapshot takes a snapshot that holds every operation that had returned on any mount. It waits until each
// mount has flushed or is fenced. An empty name stands for one made from the current time.
//
// Errors: KindExist and KindInvalid for the name, KindTooManyFiles if there are blockstore.SnapshotsMax snapshots,
// KindNotSupported if the feature is not active, KindTimeout if a mount does not flush.
func (c *Client) CreateSnapshot(ctx context.Context, name string) (Snapshot, error) {
	if name != "" {
		return c.createSnapshot(ctx, name)
	}
	stamp := time.Now().UTC().Format("2006-01-02T150405Z")
	name = stamp
	for n := 2; ; n++ {
		s, err := c.createSnapshot(ctx, name)
		if !errors.Is(err, errors.KindExist) || n > blockstore.SnapshotsMax {
			return s, err
		}
		name = fmt.Sprintf("%s-%d", stamp, n)
	}
}

func (c *Client) createSnapshot(ctx context.Context, name string) (Snapshot, error) {
	if err := blockstore.CheckSnapshotName(name); err != nil { // protobuf cannot carry every bad name
		return Snapshot{}, err
	}
	if _, err := c.findSnapshot(ctx, name); err == nil {
		return Snapshot{}, errors.New(errors.KindExist, "a snapshot named %q exists already: choose another name, or remove it", name)
	} else if !errors.Is(err, errors.KindNotExist) {
		return Snapshot{}, err
	}
	var reply *snapshotpb.Snapshot
	unknownOutcome := false
	snapshots := c.snapshotService(snapshotpb.BarrierWait + changeTimeout)
	err := snapshots.call(ctx, func(ctx context.Context, leader snapshotpb.SnapshotsClient) (err error) {
		reply, err = leader.Create(ctx, &snapshotpb.CreateRequest{Name: name})
		unknownOutcome = unknownOutcome || errors.Is(err, errors.KindUnavailable)
		return err
	})
	switch {
	case unknownOutcome && errors.Is(err, errors.KindExist): // an earlier attempt succeeded, but its reply was lost
		return c.findSnapshot(ctx, name)
	case err != nil:
		return Snapshot{}, err
	}
	return snapshotOf(reply), nil
}

// RemoveSnapshot removes a snapshot, or fails with KindNotExist. Its readers get ESTALE. The nodes free its space in
// the background.
func (c *Client) RemoveSnapshot(ctx context.Context, name string) error {
	s, err := c.findSnapshot(ctx, name)
	if err != nil {
		return err
	}
	request := &snapshotpb.RemoveRequest{Name: s.Name, Index: s.Index}
	_, err = ask(ctx, c.snapshotService(changeTimeout), snapshotpb.SnapshotsClient.Remove, request)
	return err
}

// Snapshots lists the snapshots, oldest first.
func (c *Client) Snapshots(ctx context.Context) ([]Snapshot, error) {
	reply, err := ask(ctx, c.snapshotService(changeTimeout), snapshotpb.SnapshotsClient.List, &snapshotpb.ListRequest{})
	list := []Snapshot{}
	for _, s := range reply.GetSnapshots() {
		list = append(list, snapshotOf(s))
	}
	return list, err
}

func (c *Client) findSnapshot(ctx context.Context, name string) (Snapshot, error) {
	list, err := c.Snapshots(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	i := slices.IndexFunc(list, func(s Snapshot) bool { return s.Name == name })
	if i < 0 {
		return Snapshot{}, errors.New(errors.KindNotExist, "there is no snapshot named %q; dfs snapshot ls lists them", name)
	}
	return list[i], nil
}

func snapshotOf(s *snapshotpb.Snapshot) Snapshot {
	return Snapshot{Name: s.GetName(), Index: s.GetIndex(), Time: time.Unix(0, s.GetUnixNanos()).UTC(),
		UsedBytes: s.GetUsedBlocks() * wal.BlockSize, HeldBytes: (s.GetHeldBlocks() + s.GetPoolHeldBlocks()) * wal.BlockSize,
		PoolHeldBytes: s.GetPoolHeldBlocks() * wal.BlockSize}
}

func (c *Client) snapshotService(timeout time.Duration) service[snapshotpb.SnapshotsClient] {
	return service[snapshotpb.SnapshotsClient]{c, snapshotpb.NewSnapshotsClient, timeout, nil}
}
