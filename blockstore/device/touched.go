package device

import "dfs/blockstore/touched"

// Touched is touched.Tracker.Since for the chunks of this device.
func (d *Device) Touched(since touched.Moment) (touched.Set, touched.Moment) {
	return d.chunks.Touched.Since(since)
}
