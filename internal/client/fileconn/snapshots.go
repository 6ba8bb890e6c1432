package fileconn

import (
	"context"

	"dfs/internal/wire/filepb"
)

// InoBits is the width of an inode number in a cluster with snapshots. In the st_ino of a snapshot's file, the bits
// above tell the snapshots apart.
const InoBits = 48

// Snapshots lists the cluster's snapshots, oldest first.
func (c *Conn) Snapshots(ctx context.Context) (list []*filepb.Snapshot, err error) {
	err = c.Query(ctx, "listing snapshots", func(ctx context.Context, a *Attachment) error {
		reply, err := a.Files.ListSnapshots(ctx, &filepb.Empty{})
		list = reply.GetSnapshots()
		return err
	})
	return list, err
}
