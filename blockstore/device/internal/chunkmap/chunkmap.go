package chunkmap

import (
	"bytes"
	"encoding/binary"
	stderrors "errors"
	"maps"
	"math"
	"math/bits"
	"runtime/debug"
	"slices"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/geom"
	"dfs/blockstore/device/internal/window"
	"dfs/blockstore/internal/boltfile"
	"dfs/internal/base/crc"
	"dfs/internal/base/errors"
)

// Entry is what the map tells of a chunk: its top layer, and the layers below that (layers.go).
type Entry struct {
	Win     window.ID
	Last    uint64       // index of its last change
	Present geom.SlotSet // the blocks that are present
	counted uint32       // in their place in the first version: how many
	flags   layerFlags
	Birth   uint64       // the layer holds changes after the snapshot at this index
	holes   geom.SlotSet // blocks of lower layers that were trimmed
	below   []Entry      // oldest first, each without a below of its own; shared and never changed
}

// Table is the durable map of chunks, as of the last commit.
type Table interface {
	Get(id blockstore.ChunkID) (Entry, bool, error)
	// Ascend calls f for the chunks from `from` on, in order, until f returns false.
	Ascend(from blockstore.ChunkID, f func(blockstore.ChunkID, Entry) bool) error
	// Commit makes the changes in dl and the state durable in one step.
	Commit(dl *Delta, st State) error
	State() (State, error)
	UsedBytes() (uint64, error)
	Close() error
}

// State is what is kept beside the chunks.
type State struct {
	Index      uint64
	Incomplete bool
	Meta       []byte
	DeviceID   [16]byte
	layered    bool // the map may have more than plain entries; not stored
}

// FileName is the name of the table's file.
const FileName = "map.db"

// The chunk map is a bbolt file, map.db:
//
//	bucket "chunks": key   vdisk, chunk (big-endian: 16 bytes)
//	                 value window, last index (8 bytes each), bitmap of present blocks (32),
//	                       CRC32C of key and what precedes (4), little-endian
//	                 first version: a count of 4 bytes in place of the bitmap (convert.go)
//	                 layers of a device with snapshots: layer_codec.go
//	bucket "state":  "state" -> index (8), incomplete (1), device id (16), meta, CRC32C of all that (4)
var (
	bucketChunks = []byte("chunks")
	bucketState  = []byte("state")
	keyState     = []byte("state")
)

const (
	mapKeySize    = 16
	mapValueFirst = 24 // size in the first version
	mapValueSize  = 52
	stateFixed    = 25
)

func mapKey(id blockstore.ChunkID) []byte {
	k := make([]byte, mapKeySize)
	binary.BigEndian.PutUint64(k, id.VDisk)
	binary.BigEndian.PutUint64(k[8:], id.Chunk)
	return k
}

func encodeEntry(key []byte, e Entry) []byte {
	v := make([]byte, 0, mapValueSize)
	v = binary.LittleEndian.AppendUint64(v, uint64(e.Win))
	v = binary.LittleEndian.AppendUint64(v, e.Last)
	for _, word := range e.Present {
		v = binary.LittleEndian.AppendUint64(v, word)
	}
	return binary.LittleEndian.AppendUint32(v, crc.Update(crc.Checksum(key), v))
}

func decodeEntry(key, v []byte) (blockstore.ChunkID, Entry, error) {
	if end := len(v) - 4; len(key) != mapKeySize || len(v) != mapValueSize && len(v) != mapValueFirst ||
		binary.LittleEndian.Uint32(v[end:]) != crc.Update(crc.Checksum(key), v[:end]) {
		return blockstore.ChunkID{}, Entry{}, errors.New(errors.KindCorrupt, "chunk map entry %x is damaged: rebuild this node from the others", key)
	}
	id := blockstore.ChunkID{VDisk: binary.BigEndian.Uint64(key), Chunk: binary.BigEndian.Uint64(key[8:])}
	e := Entry{Win: window.ID(binary.LittleEndian.Uint64(v)), Last: binary.LittleEndian.Uint64(v[8:])}
	if len(v) == mapValueSize {
		for i := range e.Present {
			e.Present[i] = binary.LittleEndian.Uint64(v[16+8*i:])
		}
	} else {
		e.counted = binary.LittleEndian.Uint32(v[16:])
	}
	if id.Chunk > geom.ChunkMax || e.Win.Number() >= window.NumberMax || e.Win.Class() != window.ClassOf(id.Chunk) {
		return id, e, errors.New(errors.KindCorrupt, "chunk map entry %x names an impossible chunk or window: rebuild this node from the others", key)
	}
	return id, e, nil
}

func encodeState(st State) []byte {
	b := make([]byte, stateFixed, stateFixed+len(st.Meta)+4)
	binary.LittleEndian.PutUint64(b, st.Index)
	if st.Incomplete {
		b[8] = 1
	}
	copy(b[9:], st.DeviceID[:])
	b = append(b, st.Meta...)
	return binary.LittleEndian.AppendUint32(b, crc.Checksum(b))
}

func decodeState(b []byte) (State, error) {
	if len(b) < stateFixed+4 {
		return State{}, errors.New(errors.KindCorrupt, "device state is cut off at %d bytes: rebuild this node from the others", len(b))
	}
	body, sum := b[:len(b)-4], binary.LittleEndian.Uint32(b[len(b)-4:])
	if crc.Checksum(body) != sum || body[8] > 1 {
		return State{}, errors.New(errors.KindCorrupt, "device state does not fit its checksum: rebuild this node from the others")
	}
	st := State{Index: binary.LittleEndian.Uint64(body), Incomplete: body[8] == 1}
	copy(st.DeviceID[:], body[9:])
	st.Meta = slices.Clone(body[stateFixed:])
	return st, nil
}

// boltMap is the Table on a bbolt file.
type boltMap struct {
	db       *bolt.DB
	gap      gapCache
	resident residency
}

var _ Table = (*boltMap)(nil)

// OpenTable opens the map at path; with first set it must be new and gets that state.
func OpenTable(path string, first *State, noSync bool) (m *boltMap, err error) {
	defer recoverFault(&err)
	if first == nil {
		if err := boltfile.Check(path); err != nil {
			return nil, errors.New(errors.KindOf(err), "the chunk map cannot be used, rebuild this node from the others: %w", err)
		}
		boltfile.Preload(path)
		if err := readThrough(path); err != nil {
			return nil, err
		}
	}
	m, err = openBoltFile(path, &bolt.Options{NoFreelistSync: true, FreelistType: bolt.FreelistMapType, NoSync: noSync, NoGrowSync: noSync})
	if err != nil || first == nil {
		return m, err
	}
	err = m.db.Update(func(tx *bolt.Tx) error {
		if _, err := tx.CreateBucket(bucketChunks); err != nil {
			return err
		}
		b, err := tx.CreateBucket(bucketState)
		if err != nil {
			return err
		}
		return b.Put(keyState, encodeState(*first))
	})
	if err != nil {
		return nil, stderrors.Join(err, m.Close())
	}
	return m, nil
}

func openBoltFile(path string, opt *bolt.Options) (*boltMap, error) {
	db, err := bolt.Open(path, 0o600, opt)
	if err != nil {
		if stderrors.Is(err, bolterrors.ErrInvalid) || stderrors.Is(err, bolterrors.ErrChecksum) || stderrors.Is(err, bolterrors.ErrVersionMismatch) {
			return nil, errors.New(errors.KindCorrupt, "chunk map %s is damaged, rebuild this node from the others: %w", path, err)
		}
		return nil, err
	}
	return &boltMap{db: db}, nil
}

// readThrough visits the pages of the map at path. bbolt does so, too, when it opens a file for writing, but in a goroutine of its own: there
// a damaged page ends the process.
func readThrough(path string) error {
	m, err := openBoltFile(path, &bolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	err = m.Ascend(blockstore.ChunkID{}, func(blockstore.ChunkID, Entry) bool { return true })
	if err == nil {
		err = m.view(func(tx *bolt.Tx) error { tx.Bucket(bucketState).Get(keyState); return nil })
	}
	return stderrors.Join(err, m.Close())
}

// recoverFault turns a fault or panic inside bbolt (a bad disk under its memory
// map, a damaged page) into an error. It is deferred first.
func recoverFault(err *error) {
	if r := recover(); r != nil {
		*err = errors.New(errors.KindCorrupt, "chunk map %s cannot be read, rebuild this node from the others: %v", FileName, r)
	}
}

func (m *boltMap) view(f func(tx *bolt.Tx) error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	return m.db.View(func(tx *bolt.Tx) error {
		if tx.Bucket(bucketChunks) == nil || tx.Bucket(bucketState) == nil {
			return errors.New(errors.KindCorrupt, "chunk map lacks its buckets: rebuild this node from the others")
		}
		m.resident.charge(tx, entriesPerPage)
		return f(tx)
	})
}

func (m *boltMap) Get(id blockstore.ChunkID) (e Entry, found bool, err error) {
	key := mapKey(id)
	absent, commits := m.gap.contains(key)
	if absent {
		return e, false, nil
	}
	err = m.view(func(tx *bolt.Tx) error {
		c := seekStack(tx, key)
		if !bytes.HasPrefix(c.key, key) {
			m.gap.remember(commits, key, c.key)
			return nil
		}
		var err error
		_, e, err = c.next()
		found = err == nil
		return err
	})
	return e, found, err
}

func (m *boltMap) Ascend(from blockstore.ChunkID, f func(blockstore.ChunkID, Entry) bool) error {
	return m.view(func(tx *bolt.Tx) error {
		for c := seekStack(tx, mapKey(from)); c.key != nil; {
			id, e, err := c.next()
			if err != nil {
				return err
			}
			m.resident.charge(tx, 1)
			if !f(id, e) {
				return nil
			}
		}
		return nil
	})
}

func (m *boltMap) Commit(dl *Delta, st State) (err error) {
	defer m.gap.invalidate()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverFault(&err)
	return m.db.Update(func(tx *bolt.Tx) error {
		b := tx.Bucket(bucketChunks)
		for _, id := range slices.SortedFunc(maps.Keys(dl.entries), blockstore.ChunkID.Compare) {
			e, key := dl.entries[id], mapKey(id)
			var err error
			switch {
			case st.layered:
				err = putStack(b, id, &e)
			case !e.exists():
				err = b.Delete(key)
			default:
				err = b.Put(key, encodeEntry(key, e))
			}
			if err != nil {
				return err
			}
		}
		return tx.Bucket(bucketState).Put(keyState, encodeState(st))
	})
}

func (m *boltMap) State() (st State, err error) {
	err = m.view(func(tx *bolt.Tx) error {
		st, err = decodeState(tx.Bucket(bucketState).Get(keyState))
		return err
	})
	return st, err
}

func (m *boltMap) UsedBytes() (n uint64, err error) {
	err = m.view(func(tx *bolt.Tx) error { n = uint64(tx.Size()); return nil })
	return n, err
}

func (m *boltMap) Close() error { return m.db.Close() }

// Delta holds changes of the map that are not committed yet; an entry that
// does not exist is a removal. Trims ask for the chunks of one vdisk: those with low
// numbers are bits of near, those from farChunk on stand in far.
type Delta struct {
	entries map[blockstore.ChunkID]Entry
	near    map[uint64]uint64
	far     map[uint64][]uint64
}

const farChunk = 64

// NewDelta returns an empty delta.
func NewDelta() *Delta {
	return &Delta{entries: map[blockstore.ChunkID]Entry{}, near: map[uint64]uint64{}, far: map[uint64][]uint64{}}
}

// Set replaces the stack of a chunk.
func (dl *Delta) Set(id blockstore.ChunkID, e Entry) {
	if id.Chunk < farChunk {
		dl.near[id.VDisk] |= 1 << id.Chunk
	} else if _, ok := dl.entries[id]; !ok {
		dl.far[id.VDisk] = append(dl.far[id.VDisk], id.Chunk)
	}
	dl.entries[id] = e
}

// collect adds the entries in [lo, hi] to into, unless one is there already.
func (dl *Delta) collect(lo, hi blockstore.ChunkID, into map[blockstore.ChunkID]Entry) {
	add := func(id blockstore.ChunkID) {
		if e, ok := dl.entries[id]; ok {
			if _, have := into[id]; !have {
				into[id] = e
			}
		}
	}
	if lo.VDisk != hi.VDisk {
		for id := range dl.entries {
			if !geom.Less(id, lo) && !geom.Less(hi, id) {
				add(id)
			}
		}
		return
	}
	for set := dl.near[lo.VDisk]; set != 0; set &= set - 1 {
		if n := uint64(bits.TrailingZeros64(set)); n >= lo.Chunk && n <= hi.Chunk {
			add(blockstore.ChunkID{VDisk: lo.VDisk, Chunk: n})
		}
	}
	for _, n := range dl.far[lo.VDisk] {
		if n >= lo.Chunk && n <= hi.Chunk {
			add(blockstore.ChunkID{VDisk: lo.VDisk, Chunk: n})
		}
	}
}

// Lookup finds a chunk in the map as it is now.
func (m *Map) Lookup(id blockstore.ChunkID) (Entry, bool, error) {
	m.mapMu.Lock()
	for _, dl := range []*Delta{m.delta, m.frozen} {
		if dl == nil {
			continue
		}
		if e, ok := dl.entries[id]; ok {
			m.mapMu.Unlock()
			return e, e.exists(), nil
		}
	}
	m.mapMu.Unlock()
	return m.Table.Get(id)
}

// Listed is a chunk with its stack.
type Listed struct {
	ID    blockstore.ChunkID
	Entry Entry
}

// LastID is after every chunk.
var LastID = blockstore.ChunkID{VDisk: math.MaxUint64, Chunk: math.MaxUint64}
