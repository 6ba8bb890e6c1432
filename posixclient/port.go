package posixclient

import (
	"cmp"
	"context"
	"sync"
	"time"

	"dfs/internal/base/compat"
	"dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
)

// port gives Client's embedded field an unexported name.
type port = compat.Port[internals] //nolint:unused // embedded in Client

// internals has the functions that are only for dfs itself.
type internals struct{}

// Dial connects to a resolved target, so it ignores opt.Config. Until Close, the client keeps the target's certificate
// and member list current.
func (internals) Dial(ctx context.Context, target *config.Target, opt Options, connOpt fileconn.Options) (*Client, error) {
	opt.Wait = cmp.Or(opt.Wait, 30*time.Second)
	connOpt.MembersChanged = target.RememberMembers
	conn, err := fileconn.DialWith(ctx, target.Addrs, opt.Wait, target.Dial, connOpt)
	if err != nil {
		return nil, err
	}
	return &Client{conn: conn, opt: opt, ctx: context.Background(), unfollow: sync.OnceFunc(target.Follow())}, nil
}

// ParentIn returns the inode number of a directory's parent, in the view of f. It needs the permission to search dir.
func (internals) ParentIn(f *File, dir uint64) (uint64, error) {
	if f.c.view == virtualView {
		return 0, pathError("lookup", f.path, errors.Of(errors.KindInvalid))
	}
	attr, err := f.c.lookup(dir, "..")
	return attr.GetIno(), pathError("lookup", f.path, err)
}
