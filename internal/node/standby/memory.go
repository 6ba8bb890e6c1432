package standby

import (
	"os"
	"path/filepath"
	"sync"

	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/pool/slot"
)

const memoryName, memoryMagic, memoryVersion = "standby.json", "dfs-standby", 1

// whereabouts names a standby's disk.
type whereabouts struct {
	Disk slot.DiskID `json:"disk,string"`
	Path string      `json:"path"`
}

// memory is the file in the store's directory which says that a standby exists, even while its disk is missing.
type memory struct {
	dir string

	mu     sync.Mutex
	stored *whereabouts // nil without the file
}

// load takes a file that it cannot read for that of a standby on an unknown disk.
func (m *memory) load() (w whereabouts, exists bool) {
	content, err := os.ReadFile(filepath.Join(m.dir, memoryName))
	if os.IsNotExist(err) {
		return w, false
	}
	if jsonfile.Decode(content, memoryMagic, memoryVersion, &w) != nil {
		w = whereabouts{}
	}
	m.stored = &w
	return w, true
}

func (m *memory) store(w whereabouts) error {
	return m.storeIf(w, func() bool { return m.stored == nil || *m.stored != w })
}

// storeFirst keeps the record of another standby.
func (m *memory) storeFirst(w whereabouts) error {
	return m.storeIf(w, func() bool { return m.stored == nil })
}

func (m *memory) storeIf(w whereabouts, isDue func() bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !isDue() {
		return nil
	}
	content, err := jsonfile.Encode(memoryMagic, memoryVersion, w)
	if err == nil {
		err = durable.WriteFile(m.dir, memoryName, content)
	}
	if err == nil {
		m.stored = &w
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
