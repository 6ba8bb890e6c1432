package admin

import (
	"cmp"
	"context"

	"dfs/internal/base/errors"
	"dfs/internal/wire/poolpb"
	"dfs/pool/slot"
)

// DiskScrub counts what the scrub of one pool disk has found.
type DiskScrub struct {
	Node, ID, Path string
	CheckedBytes   uint64
	Bad, Repaired  uint64 // slots of 256 KiB
	Problem        string // why the disk was not checked to the end
}

// ScrubDisks is Scrub for the pool disks of one node.
func (c *Client) ScrubDisks(ctx context.Context, n PoolNode) (reports []DiskScrub, err error) {
	err = c.atDisks(n.Address, func(disks poolpb.DisksClient) error {
		reply, err := disks.Scrub(ctx, &poolpb.ScrubDisksRequest{})
		for _, d := range reply.GetDisks() {
			r := DiskScrub{Node: n.ID, ID: slot.DiskID(d.GetId()).String(), Path: d.GetPath(), Problem: d.GetProblem(),
				CheckedBytes: d.GetCheckedBytes(), Bad: d.GetDamagedSlots(), Repaired: d.GetRepairedSlots()}
			reports, err = append(reports, r), cmp.Or(err, r.err())
		}
		return err
	})
	return reports, err
}

func (r DiskScrub) err() error {
	switch {
	case r.Bad > r.Repaired:
		return errors.New(errors.KindCorrupt, "disk %s:%s has %d slots that could not be repaired "+
			"(see: dfs pool status --lost)", r.Node, r.Path, r.Bad-r.Repaired)
	case r.Problem != "":
		return errors.New(errors.KindIO, "disk %s:%s was not checked to the end: %s", r.Node, r.Path, r.Problem)
	}
	return nil
}
