package device

import (
	stderrors "errors"
	"os"
	"path/filepath"

	"dfs/blockstore"
)

// The chunk map of the first version tells how many blocks of a chunk are present, not which. It is converted when the device is opened.

// rewriteHeader stores the header with its present version, so that an older program refuses the device.
func (d *Device) rewriteHeader() error {
	f, err := os.OpenFile(filepath.Join(d.dir, headerName), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(d.header.encode(), 0) // in its place: it is less than a sector, and the disk may be full
	return stderrors.Join(err, f.Sync(), f.Close())
}

// convertEntry takes the blocks for present that have a checksum. Where those are fewer than e has counted, checksums may be lost: then those that
// hold anything are, too. They are damaged until the redo trims them, or another replica tells what they are.
func (d *Device) convertEntry(id blockstore.ChunkID, e entry) (entry, error) {
	c := &chunk{id: id, entry: e, known: true}
	if err := d.load(c); err != nil {
		return e, err
	}
	if e = c.entry; e.present.count() >= int(e.counted) {
		return e, nil
	}
	f, at, err := d.files.data(e.win)
	if err != nil {
		return e, err
	}
	var block [blockSize]byte
	for slot := range chunkBlocks(id.Chunk) {
		err := f.readAt(block[:], at+int64(slot)*blockSize)
		if err != nil && !mediumError(err) {
			return e, err
		}
		if err != nil || block != [blockSize]byte{} {
			e.present.add(slot)
		}
	}
	return e, nil
}
