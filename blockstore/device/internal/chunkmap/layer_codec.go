package chunkmap

import (
	"bytes"
	"encoding/binary"

	bolt "go.etcd.io/bbolt"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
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
func encodeLayer(key []byte, e *Entry) []byte {
	if e.plain() {
		return encodeEntry(key, *e)
	}
	kind, location := byte(locationNone), uint64(0)
	if e.Win != window.None {
		kind, location = locationWindow, uint64(e.Win)
	}
	v := append(make([]byte, 0, layerValueSize), layerVersion, byte(e.flags), kind, 0)
	v = binary.LittleEndian.AppendUint64(v, location)
	v = binary.LittleEndian.AppendUint64(v, e.Last)
	for _, set := range []geom.SlotSet{e.Present, e.holes} {
		for _, word := range set {
			v = binary.LittleEndian.AppendUint64(v, word)
		}
	}
	return binary.LittleEndian.AppendUint32(v, crc.Update(crc.Checksum(key), v))
}

// decodeLayer decodes a map entry of any version.
func decodeLayer(key, v []byte) (id blockstore.ChunkID, e Entry, err error) {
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
	e = Entry{Win: window.None, flags: layerFlags(v[1]), Last: binary.LittleEndian.Uint64(v[12:])}
	if len(key) == layerKeySize {
		e.Birth = binary.BigEndian.Uint64(key[mapKeySize:])
	}
	if v[2] == locationWindow {
		e.Win = window.ID(binary.LittleEndian.Uint64(v[4:]))
	}
	for i := range e.Present {
		e.Present[i], e.holes[i] = binary.LittleEndian.Uint64(v[20+8*i:]), binary.LittleEndian.Uint64(v[52+8*i:])
	}
	if v[0] != layerVersion || len(key) == layerKeySize && e.Birth == 0 || !PossibleLayer(id, &e) {
		return id, e, errors.New(errors.KindCorrupt, "chunk map entry %x describes an impossible layer: rebuild this node "+
			"from the others", key)
	}
	return id, e, nil
}

// PossibleLayer reports whether e can be a layer of chunk id.
func PossibleLayer(id blockstore.ChunkID, e *Entry) bool {
	if _, hi := e.cover().Bounds(); id.Chunk > geom.ChunkMax || hi > geom.ChunkBlocks(id.Chunk) || !e.Present.And(e.holes).Empty() {
		return false
	}
	if e.Win == window.None {
		return e.Present.Empty() && !e.holes.Empty()
	}
	return e.Win.Number() < window.NumberMax && e.Win.Class() == window.ClassOf(id.Chunk)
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
func (c *stackCursor) next() (id blockstore.ChunkID, top Entry, err error) {
	var below []Entry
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
func putStack(b *bolt.Bucket, id blockstore.ChunkID, e *Entry) error {
	stored := map[string][]byte{}
	chunkKey, cursor := mapKey(id), b.Cursor()
	for k, v := cursor.Seek(chunkKey); bytes.HasPrefix(k, chunkKey); k, v = cursor.Next() {
		stored[string(k)] = v
	}
	for i := 0; i < e.Depth() && e.exists(); i++ {
		key := layerKey(id, e.Layer(i).Birth)
		if value := encodeLayer(key, e.Layer(i)); !bytes.Equal(stored[string(key)], value) {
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
