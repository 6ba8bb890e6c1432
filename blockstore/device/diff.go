package device

import (
	"dfs/internal/base/errors"
	"dfs/internal/vocab/chunkdiff"
)

var _ chunkdiff.Device = (*Device)(nil)

// For dfs's own packages: Diff is Changes for many pairs of views. It reads no data.
func (d *Device) Diff(q chunkdiff.Query, limit int) (chunkdiff.Page, error) {
	if err := q.Validate(); err != nil {
		return chunkdiff.Page{}, err
	}
	if limit <= 0 {
		return chunkdiff.Page{}, errors.New(errors.KindInvalid, "device: cannot list %d changes", limit)
	}
	if err := d.enterComplete(); err != nil {
		return chunkdiff.Page{}, err
	}
	defer d.leave()
	return d.chunks.Diff(q, limit)
}
