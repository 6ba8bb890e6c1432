package setup

import (
	"context"
	"slices"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/pool/disk"
	"dfs/pool/report"
)

// ReturnDisks gives a node that replaces a lost one the pool disks of that node. Their list was lost with the data
// directory, but the leader knows their paths. ReturnDisks reports the outcome for each path, and formats no directory.
func (n *Node) ReturnDisks(ctx context.Context, outcome func(path string, err error)) error {
	client, err := dialAdmin(ctx, n.Config)
	if err != nil {
		return err
	}
	defer client.Close()
	pool, err := client.PoolStatus(ctx)
	if err != nil {
		return err
	}
	former := n.formerDisks(pool)
	for _, d := range former {
		err := checkHoldsOneOf(ctx, d.Path, former)
		if errors.Is(err, errors.KindBusy) { // the node runs this disk already
			continue
		}
		if err == nil {
			_, err = n.addPoolDisk(ctx, client.AddDisk, d.Path)
		}
		outcome(d.Path, err)
	}
	return nil
}

// formerDisks returns the disks of the nodes with n's id or address, except those that n's settings name.
func (n *Node) formerDisks(pool *admin.Pool) (disks []admin.PoolDisk) {
	for _, listed := range pool.Nodes {
		if listed.ID == n.ID || parse.SameAddress(listed.Address, n.Address) {
			disks = append(disks, listed.Disks...)
		}
	}
	return slices.DeleteFunc(disks, func(d admin.PoolDisk) bool {
		return d.State == report.Refused || slices.Contains(n.Config.Disks(), d.Path)
	})
}

// checkHoldsOneOf accepts any of the disks, because two of them may be mounted at each other's paths.
func checkHoldsOneOf(ctx context.Context, path string, disks []admin.PoolDisk) error {
	ctx, cancel := context.WithTimeout(ctx, disk.HangAfter)
	defer cancel()
	opened, err := disk.Open(ctx, disk.OS{}, path, "")
	if err != nil {
		return err
	}
	defer opened.Close()
	id := opened.Label().ID.String()
	if !slices.ContainsFunc(disks, func(d admin.PoolDisk) bool { return d.ID == id }) {
		return errors.New(errors.KindNoDevice, "none of this node's disks is mounted there")
	}
	return nil
}
