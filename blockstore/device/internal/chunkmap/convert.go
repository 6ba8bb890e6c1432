package chunkmap

import "dfs/blockstore"

// The chunk map of the first version tells how many blocks of a chunk are present, not which. It is converted when the device is opened.

// convertEntry takes the blocks for present that have a checksum. Where those are fewer than e has counted, checksums may be lost: then those that
// hold anything are, too. They are damaged until the redo trims them, or another replica tells what they are.
func (m *Map) convertEntry(id blockstore.ChunkID, e Entry) (Entry, error) {
	c, err := m.openLayer(id, &e)
	if err != nil {
		return e, err
	}
	summed, err := c.Summed()
	if err != nil {
		return e, err
	}
	e.Present = e.Present.Or(summed)
	if e.Present.Count() >= int(e.counted) {
		return e, nil
	}
	written, err := c.NonZero()
	e.Present = e.Present.Or(written)
	return e, err
}
