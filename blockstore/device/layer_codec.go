package device

import (
	"bytes"
	"encoding/binary"

	bolt "go.etcd.io/bbolt"

	"dfs/blockstore"
	"dfs/internal/crc"
	"dfs/internal/errors"
)

// Each layer of a chunk has its own key in the map: the chunk's key, then the birth (8 bytes, big-endian) unless that
// is 0. A plain layer has the value of version 2 (chunkmap.go). Any other has this value, little-endian:
//
//	0   1  version: 3
//	1   1  flags (layerFlags)
//	2   1  kind of location: 0 none, 1 a local window
//	3   1  zero
//	4   8  location: the window, or 0
//	12  8  last index of the stack; meaningful in the top layer only
//	20  32 bitmap of present blocks
//	52  32 bitmap of holes
//	84  4  CRC32C of the key and what precedes
const (
	layerVersion   = 3
	layerKeySize   = mapKeySize + 8
	layerValueSize = 88

	locationNone   = 0
	locationWindow = 1
)

func layerKey(id blockstore.ChunkID, birth uint64) []byte {
	if birth == 0 {
		return mapKey(id)
	}
	return binary.BigEndian.AppendUint64(mapKey(id), birth)
}

// encodeLayer encodes the top layer of e, in the oldest version that can express it.
func encodeLayer(key []byte, e *entry) []byte {
	if e.plain() {
		return encodeEntry(key, *e)
	}
	kind, location := byte(locationNone), uint64(0)
	if e.win != noWindow {
		kind, location = locationWindow, uint64(e.win)
	}
	v := append(make([]byte, 0, layerValueSize), layerVersion, byte(e.flags), kind, 0)
	v = binary.LittleEndian.AppendUint64(v, location)
	v = binary.LittleEndian.AppendUint64(v, e.last)
	for _, set := range []slotSet{e.present, e.holes} {
		for _, word := range set {
			v = binary.LittleEndian.AppendUint64(v, word)
		}
	}
	return binary.LittleEndian.AppendUint32(v, crc.Update(crc.Checksum(key), v))
}

// decodeLayer decodes a map entry of any version.
func decodeLayer(key, v []byte) (id blockstore.ChunkID, e entry, err error) {
	if len(v) != layerValueSize {
		return decodeEntry(key, v)
	}
	const end = layerValueSize - 4
	if len(key) != mapKeySize && len(key) != layerKeySize ||
		binary.LittleEndian.Uint32(v[end:]) != crc.Update(crc.Checksum(key), v[:end]) {
		return id, e, errors.New(errors.KindCorrupt, "chunk map entry %x is damaged: rebuild this node from the others", key)
	}
	if v[0] > layerVersion || layerFlags(v[1])&^flagsKnown != 0 || v[2] > locationWindow || v[3] != 0 {
		return id, e, errors.New(errors.KindTooNew, "chunk map entry %x has an unknown format: use a newer dfs", key)
	}
	id = blockstore.ChunkID{VDisk: binary.BigEndian.Uint64(key), Chunk: binary.BigEndian.Uint64(key[8:])}
	e = entry{win: noWindow, flags: layerFlags(v[1]), last: binary.LittleEndian.Uint64(v[12:])}
	if len(key) == layerKeySize {
		e.birth = binary.BigEndian.Uint64(key[mapKeySize:])
	}
	if v[2] == locationWindow {
		e.win = window(binary.LittleEndian.Uint64(v[4:]))
	}
	for i := range e.present {
		e.present[i], e.holes[i] = binary.LittleEndian.Uint64(v[20+8*i:]), binary.LittleEndian.Uint64(v[52+8*i:])
	}
	if v[0] != layerVersion || len(key) == layerKeySize && e.birth == 0 || !possibleLayer(id, &e) {
		return id, e, errors.New(errors.KindCorrupt, "chunk map entry %x describes an impossible layer: rebuild this node "+
			"from the others", key)
	}
	return id, e, nil
}

func possibleLayer(id blockstore.ChunkID, e *entry) bool {
	if _, hi := e.cover().bounds(); id.Chunk > chunkMax || hi > chunkBlocks(id.Chunk) || !e.present.and(e.holes).empty() {
		return false
	}
	if e.win == noWindow {
		return e.present.empty() && !e.holes.empty()
	}
	return e.win.number() < windowMax && e.win.class() == classOf(id.Chunk)
}

// stackCursor reads the map one stack at a time.
type stackCursor struct {
	cursor     *bolt.Cursor
	key, value []byte // of the next layer; a nil key is the end
}

func seekStack(tx *bolt.Tx, key []byte) stackCursor {
	c := stackCursor{cursor: tx.Bucket(bucketChunks).Cursor()}
	c.key, c.value = c.cursor.Seek(key)
	return c
}

// next decodes the stack at the cursor and moves past it.
func (c *stackCursor) next() (id blockstore.ChunkID, top entry, err error) {
	var below []entry
	for {
		if id, top, err = decodeLayer(c.key, c.value); err != nil {
			return id, top, err
		}
		chunkKey := c.key[:mapKeySize]
		if c.key, c.value = c.cursor.Next(); !bytes.HasPrefix(c.key, chunkKey) {
			top.below = below
			return id, top, nil
		}
		below = append(below, top)
	}
}

// putStack makes the bucket's keys of a chunk match e. It writes only the layers that differ.
func putStack(b *bolt.Bucket, id blockstore.ChunkID, e *entry) error {
	stored := map[string][]byte{}
	chunkKey, cursor := mapKey(id), b.Cursor()
	for k, v := cursor.Seek(chunkKey); bytes.HasPrefix(k, chunkKey); k, v = cursor.Next() {
		stored[string(k)] = v
	}
	for i := 0; i < e.depth() && e.exists(); i++ {
		key := layerKey(id, e.layer(i).birth)
		if value := encodeLayer(key, e.layer(i)); !bytes.Equal(stored[string(key)], value) {
			if err := b.Put(key, value); err != nil {
				return err
			}
		}
		delete(stored, string(key))
	}
	for key := range stored {
		if err := b.Delete([]byte(key)); err != nil {
			return err
		}
	}
	return nil
}
