package admin

import (
	"context"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/wire/snapshotpb"
	"dfs/lockserver/lockrpc"
)

const (
	ownerOpenWait  = 30 * time.Second
	ownerCloseWait = 10 * time.Second
)

// TemporarySnapshot takes a snapshot that exists until release is called or the process ends. purpose becomes part of
// its name, and must consist of the letters a to z.
func (c *Client) TemporarySnapshot(ctx context.Context, purpose string) (s Snapshot, release func(), err error) {
	if snapshotpb.OwnerOf(snapshotpb.TemporaryName(purpose, 1)) == 0 {
		return s, nil, errors.New(errors.KindInvalid, "the purpose %q must consist of the letters a to z", purpose)
	}
	opening, cancel := context.WithTimeout(ctx, ownerOpenWait)
	defer cancel()
	owner, err := lockrpc.Open(opening, c.cluster, lockrpc.Options{Name: "dfs " + purpose})
	if err != nil {
		return s, nil, err
	}
	taken, err := c.CreateSnapshot(ctx, snapshotpb.TemporaryName(purpose, uint64(owner.Session().Writer)))
	end := func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), ownerCloseWait)
		defer cancel()
		if taken.Name != "" {
			_ = c.RemoveSnapshot(closing, taken.Name) // else the leader removes it
		}
		_ = owner.Close(closing) // else its lease runs out
	}
	if err != nil {
		end()
		return s, nil, err
	}
	return taken, end, nil
}
