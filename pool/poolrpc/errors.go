package poolrpc

import (
	"context"
	stderrors "errors"
	"fmt"
	"slices"

	"dfs/internal/base/errors"
	"dfs/pool"
	"dfs/pool/slot"
)

// CopyError names the copy that has failed a request.
type CopyError struct {
	Disk slot.DiskID
	Err  error
}

// Error implements error.
func (e *CopyError) Error() string { return fmt.Sprintf("pool disk %v: %v", e.Disk, e.Err) }

// Unwrap returns the cause.
func (e *CopyError) Unwrap() error { return e.Err }

// blame attributes err to disk, unless err names a copy already.
func blame(disk slot.DiskID, err error) *CopyError {
	if named, ok := stderrors.AsType[*CopyError](err); ok && named.Disk != 0 {
		return named
	}
	return &CopyError{Disk: disk, Err: err}
}

// lacks reports whether err says that a working copy does not have the data.
func lacks(err error) bool {
	return errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindStale)
}

// interrupted is the error of a call whose context has ended. It does not have the kind of the last failure.
func interrupted(ctx context.Context, last error) error {
	if last == nil {
		return errors.New(errors.KindOf(ctx.Err()), "waiting for the pool: %w", ctx.Err())
	}
	return errors.New(errors.KindOf(ctx.Err()), "waiting for the pool: %w (%v)", ctx.Err(), last)
}

// nameFailures adds to err the addresses of the sources that have failed the batch.
func (b *batch) nameFailures(sources []source, err error) error {
	var addresses []string
	for _, s := range sources {
		if slices.Contains(b.failures, s.Disk) {
			addresses = append(addresses, s.Address)
		}
	}
	if len(addresses) == 0 {
		return err
	}
	slices.Sort(addresses)
	return &pool.UnreadError{Addresses: slices.Compact(addresses), Err: err}
}
