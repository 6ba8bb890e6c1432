package device

import (
	"dfs/blockstore"
	"dfs/internal/base/errors"
)

// Diff is Changes for many pairs of views. It reads no data.
func (d *Device) Diff(q blockstore.DiffQuery, limit int) (blockstore.DiffPage, error) {
	if err := q.Validate(); err != nil {
		return blockstore.DiffPage{}, err
	}
	if limit <= 0 {
		return blockstore.DiffPage{}, errors.New(errors.KindInvalid, "device: cannot list %d changes", limit)
	}
	if err := d.enterComplete(); err != nil {
		return blockstore.DiffPage{}, err
	}
	defer d.leave()
	return d.chunks.Diff(q, limit)
}
