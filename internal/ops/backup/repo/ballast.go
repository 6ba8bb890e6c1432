package repo

import (
	"context"
	"crypto/rand"

	"dfs/internal/base/errors"
)

// The ballast holds room for a prune's lock, the manifest and findings, so that they can be written to a full target.
const (
	ballastName  = "ballast"
	ballastBytes = 2 << 20
)

// KeepBallast writes the ballast if it is missing or short.
func (r *Repository) KeepBallast(ctx context.Context) error {
	if last, err := r.Target.Get(ctx, ballastName, ballastBytes-1, 1); len(last) == 1 || err != nil && !isDamage(err) {
		return err
	}
	b := make([]byte, ballastBytes)
	_, _ = rand.Read(b) // never fails; a file system could compress zeros away
	return r.Target.Put(ctx, ballastName, b)
}

// MayBeFull reports whether a failed write may be due to a lack of space. SFTP has no error for an exceeded quota.
func MayBeFull(err error) bool {
	return errors.Is(err, errors.KindNoSpace) || errors.Is(err, errors.KindIO)
}

// putUrgently gives up the ballast if the target has no room.
func (r *Repository) putUrgently(ctx context.Context, path string, data []byte) error {
	err := r.putCopy(ctx, path, data)
	if MayBeFull(err) && r.Target.Delete(ctx, ballastName) == nil {
		err = r.putCopy(ctx, path, data)
	}
	return err
}
