package chunkmap

import (
	stderrors "errors"
	"sync"
	"sync/atomic"

	"dfs/blockstore"
	"dfs/blockstore/device/internal/status"
	"dfs/blockstore/device/internal/window"
	"dfs/blockstore/touched"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const blockSize = wal.BlockSize

// Map is the chunks of one device.
type Map struct {
	Table   Table // set before Load
	Touched touched.Tracker

	status  *status.Status
	windows *window.Store
	cache   cache
	uncommitted

	snapshots atomic.Pointer[SnapshotSet]
	hidden    hiddenCounts
	reclaimer reclaimer

	punches latePunches
	reused  latePunches // the chunks that have taken a spare window
	sorted  []wal.Range // scratch of Apply: the record's ranges in order of chunks
}

// uncommitted is what has changed since the last finished checkpoint.
type uncommitted struct {
	mapMu   sync.Mutex
	delta   *Delta      // changes since the last checkpoint began
	frozen  *Delta      // changes of a checkpoint that is not finished; nil: none
	freed   []window.ID // quarantine: given up since the last checkpoint began
	freeing []window.ID // quarantine: given up before that
	round   uint64      // counts checkpoints begun
	index   uint64      // of the last finished checkpoint
	meta    []byte      // of the last finished checkpoint

	quarantine atomic.Int64  // bytes of freed and freeing
	committed  atomic.Uint64 // the round of the last finished checkpoint
}

// New returns a map that caches cacheChunks chunks, and the store of its windows. It does no I/O.
func New(st *status.Status, cacheChunks int, opt window.Options) (*Map, *window.Store) {
	m := &Map{status: st, delta: NewDelta()}
	m.windows = window.NewStore(st, &m.cache, opt)
	m.cache = cache{windows: m.windows, max: cacheChunks, m: map[blockstore.ChunkID]*chunk{}}
	m.reclaimer.m = m
	m.SetSnapshots(&SnapshotSet{})
	return m, m.windows
}

// Load starts from the table's state st, and claims the windows that the table names. It may convert the first version.
//
// A chunk that was copied from a replica further on than the index of the copy has a last index beyond that of the map. Once the redo from there has begun
// it is of neither index, and if the map had no checkpoint since then, nothing tells how far the redo came. A catch-up that compares by
// last indices must not take such a chunk for the other replica's. So it has none, durably, until the redo comes to it.
func (m *Map) Load(st State, convert bool) error {
	m.index, m.meta = st.Index, st.Meta
	var bad error
	changed := NewDelta()
	err := m.Table.Ascend(blockstore.ChunkID{}, func(id blockstore.ChunkID, e Entry) bool {
		if e.Last > m.index && !m.status.Incomplete.Load() { // an incomplete device takes no chunk back
			e.Last = 0
			changed.Set(id, e)
		}
		if !e.plain() && !m.status.Layered.Load() {
			bad = errors.New(errors.KindCorrupt, "device %s: the chunk map has layers, but device.meta is from before "+
				"the first snapshot: rebuild this node", m.status.Dir)
		}
		for i := 0; i < e.Depth() && bad == nil; i++ {
			bad = m.windows.Claim(id, e.Layer(i).Win)
		}
		if bad == nil && convert {
			e, bad = m.convertEntry(id, e)
			changed.Set(id, e)
		}
		return bad == nil
	})
	if err = stderrors.Join(err, bad); err == nil && len(changed.entries) > 0 {
		st.layered = m.status.Layered.Load()
		err = m.Table.Commit(changed, st)
	}
	return err
}

// Locate is a window.Locator.
func (m *Map) Locate(x *window.Image) (window.ID, error) {
	e, found, err := m.Table.Get(blockstore.ChunkOf(x.Addr))
	for i := 0; found && i < e.Depth(); i++ {
		if l := e.Layer(i); x.BelongsTo(l.Win, l.Birth) {
			return l.Win, nil
		}
	}
	return window.None, err
}

// Meta returns the index and the meta of the last commit.
func (m *Map) Meta() (index uint64, meta []byte) {
	m.mapMu.Lock()
	defer m.mapMu.Unlock()
	return m.index, m.meta
}

// QuarantineFull is how many bytes of given-up windows are a reason for a checkpoint: it makes them spares to write over, or gives them back to the host.
const QuarantineFull = 128 << 20

// CheckpointWanted reports whether the quarantine is full, or Reclaim waits for a commit.
func (m *Map) CheckpointWanted() bool {
	return m.quarantine.Load() >= min(QuarantineFull, m.windows.FreedLimit()) || m.ReclaimWaits()
}

// Changed returns the number of chunks that have changed since the last Freeze.
func (m *Map) Changed() int {
	m.mapMu.Lock()
	defer m.mapMu.Unlock()
	return len(m.delta.entries)
}

// Freeze sets aside the changes of the map so far, to be committed. Those of a checkpoint that was begun and not
// finished go with them.
func (m *Map) Freeze() (round uint64) {
	m.windows.NextRound(m.frozen == nil)
	m.mapMu.Lock()
	defer m.mapMu.Unlock()
	if m.frozen == nil {
		m.frozen = m.delta
	} else {
		for id, e := range m.delta.entries {
			m.frozen.Set(id, e)
		}
	}
	m.delta = NewDelta()
	m.freeing, m.freed = append(m.freeing, m.freed...), nil
	m.round++
	return m.round
}

// AwaitsCommit reports whether round is that of the last Freeze, and is not committed.
func (m *Map) AwaitsCommit(round uint64) bool {
	m.mapMu.Lock()
	defer m.mapMu.Unlock()
	return m.frozen != nil && round == m.round
}

// Commit makes the frozen changes durable with st, and releases their windows. The store was synced since Freeze.
func (m *Map) Commit(st State) error {
	st.layered = m.status.Layered.Load()
	if err := m.Table.Commit(m.frozen, st); err != nil {
		return err
	}
	m.mapMu.Lock()
	m.frozen = nil
	m.index, m.meta = st.Index, st.Meta
	free, round := m.freeing, m.round
	m.freeing = nil
	m.mapMu.Unlock()
	var bytes int64
	for _, w := range free {
		bytes += int64(w.Class().Blocks()) * blockSize
	}
	keepSpares := !m.reclaimer.busy.Load() // a snapshot is deleted to get space
	if err := m.windows.Release(free, keepSpares); err != nil {
		return err
	}
	m.quarantine.Add(-bytes)
	m.committed.Store(round)
	return nil
}
