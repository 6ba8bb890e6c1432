package standby

import (
	"maps"
	"math"
	"os"
	"path/filepath"
	"sync"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/pool/slot"
)

const memoryName, memoryMagic, memoryVersion = "standby.json", "dfs-standby", 1

// diskRef names a standby's disk.
type diskRef struct {
	DiskID slot.DiskID `json:"disk,string"`
	Path   string      `json:"path"`
}

// record is the body of the file.
type record struct {
	diskRef
	// Sent has, for each disk, the highest log index that a standby there can have got from this store. A rollback of the
	// store takes it back too. So a standby beyond it has another history, even if the log is cut there.
	Sent map[slot.DiskID]uint64 `json:"sent,omitempty"`
}

// stillSending is in record.Sent until the node's next start, which replaces it by the end of the log.
const stillSending = math.MaxUint64

// memory is the file in the store's directory which says that a standby exists, even while its disk is missing.
type memory struct {
	dir        string
	startIndex uint64 // the end of the log at the node's start

	mu     sync.Mutex
	stored *record // nil without the file
	sent   map[slot.DiskID]uint64
}

// load takes a file that it cannot read for that of a standby on an unknown disk.
func (m *memory) load() (_ diskRef, exists bool) {
	m.sent = map[slot.DiskID]uint64{}
	content, err := os.ReadFile(filepath.Join(m.dir, memoryName))
	if os.IsNotExist(err) {
		return diskRef{}, false
	}
	var r record
	if jsonfile.Decode(content, memoryMagic, memoryVersion, &r) != nil {
		r = record{}
	}
	m.stored = &r
	for id, index := range r.Sent {
		if index == stillSending {
			index = m.startIndex
		}
		m.sent[id] = index
	}
	return r.diskRef, true
}

// noteDisks assumes that a disk without a record has got the whole log so far.
func (m *memory) noteDisks(disks []poolDisk, applied uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range disks {
		if _, isKnown := m.sent[p.ID]; !isKnown {
			m.sent[p.ID] = max(m.startIndex, applied)
		}
	}
}

func (m *memory) sentTo(id slot.DiskID) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sent[id]
}

// beginSending must precede the first entry for a standby. A first draft leaves the file to storeFirst.
func (m *memory) beginSending(id slot.DiskID) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sent[id] = stillSending
	if m.stored == nil {
		return nil
	}
	return m.write(m.stored.diskRef)
}

func (m *memory) store(w diskRef) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.write(w)
}

// storeFirst keeps the record of another standby.
func (m *memory) storeFirst(w diskRef) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stored != nil {
		return nil
	}
	return m.write(w)
}

// write leaves a file alone that is current. It needs mu.
func (m *memory) write(w diskRef) error {
	if m.stored != nil && m.stored.diskRef == w && maps.Equal(m.stored.Sent, m.sent) {
		return nil
	}
	r := &record{diskRef: w, Sent: maps.Clone(m.sent)}
	content, err := jsonfile.Encode(memoryMagic, memoryVersion, r)
	if err == nil {
		err = durable.WriteFile(m.dir, memoryName, content)
	}
	if err == nil {
		m.stored = r
	}
	return err
}

func (m *memory) clear() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stored == nil {
		return nil
	}
	if err := os.RemoveAll(filepath.Join(m.dir, memoryName)); err != nil {
		return err
	}
	m.stored = nil
	return durable.SyncDir(m.dir)
}
