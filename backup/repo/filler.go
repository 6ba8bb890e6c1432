package repo

import (
	"context"
	"crypto/rand"

	"dfs/internal/base/errors"
)

// The filler is an object that is deleted when the target is full, to make room for a lock, the manifest and findings.
const (
	fillerName  = "ballast"
	fillerBytes = 2 << 20
)

// KeepFiller writes the filler if it is missing or short.
func (r *Repository) KeepFiller(ctx context.Context) error {
	if last, err := r.Target.Get(ctx, fillerName, fillerBytes-1, 1); len(last) == 1 || err != nil && !isDamage(err) {
		return err
	}
	b := make([]byte, fillerBytes)
	_, _ = rand.Read(b) // never fails; a file system could compress zeros away
	return r.Target.Put(ctx, fillerName, b)
}

// MayBeFull reports whether a failed write may be due to a lack of space. SFTP has no error for an exceeded quota.
func MayBeFull(err error) bool {
	return errors.Is(err, errors.KindNoSpace) || errors.Is(err, errors.KindIO)
}

// putUrgently gives up the filler if the target has no room.
func (r *Repository) putUrgently(ctx context.Context, path string, data []byte) error {
	err := r.putCopy(ctx, path, data)
	if MayBeFull(err) && r.Target.Delete(ctx, fillerName) == nil {
		err = r.putCopy(ctx, path, data)
	}
	return err
}
