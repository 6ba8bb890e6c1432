package replsync

import (
	"encoding/json"
	stderrors "errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
)

// Mark is the content of catchup.json, which exists while a copy is running or its floor is not applied. Package
// jsonfile defines its frame.
type Mark struct {
	Copying bool   `json:"copying"` // the device holds a mix of old and new chunks
	Floor   uint64 `json:"floor"`   // the device is not readable before this index is applied
}

// MarkFile is the mark's name in a data directory.
const (
	MarkFile    = "catchup.json"
	markMagic   = "dfs-catchup"
	markVersion = 2
)

// EncodeMark returns the file's content.
func EncodeMark(m *Mark) ([]byte, error) {
	return jsonfile.Encode(markMagic, markVersion, m)
}

// decodeMark fails with KindForeign, KindTooNew or KindCorrupt. Version 1 had no frame; its fields are next to the
// version.
func decodeMark(b []byte) (*Mark, error) {
	var first struct {
		Magic   string `json:"magic"`
		Version int    `json:"version"`
		Mark
	}
	if err := json.Unmarshal(b, &first); err == nil && first.Magic == "" && first.Version == 1 {
		return &first.Mark, nil
	}
	m := new(Mark)
	if err := jsonfile.Decode(b, markMagic, markVersion, m); err != nil {
		return nil, err
	}
	return m, nil
}

// LoadMark reads the mark of dir. It returns nil if there is none.
func LoadMark(dir string) (*Mark, error) {
	path := filepath.Join(dir, MarkFile)
	b, err := hostfile.ReadSmall(path)
	if stderrors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot read the note of a copy: %w", err)
	}
	m, err := decodeMark(b)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "the note of a copy from another replica, %s, cannot be read (if it "+
			"is damaged: %s): %w", path, raftlog.RebuildAdvice(), err)
	}
	return m, nil
}

// markFile keeps catchup.json and its copy in memory in step.
type markFile struct {
	dir    string
	commit func(change func() error) error

	changing sync.Mutex // held over a change of the file and of current
	mu       sync.Mutex
	current  *Mark // nil: no file
}

// get returns the mark, which is zero if there is no file.
func (f *markFile) get() (m Mark, exists bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == nil {
		return Mark{}, false
	}
	return *f.current, true
}

func (f *markFile) remember(m *Mark) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current = m
}

// set replaces the mark durably.
func (f *markFile) set(m Mark) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	b, err := EncodeMark(&m)
	if err != nil {
		return err
	}
	err = f.commit(func() error {
		if err := durable.WriteFile(f.dir, MarkFile, b); err != nil {
			return errors.New(errors.KindIO, "cannot write %s: %w", MarkFile, err)
		}
		return nil
	})
	if err == nil {
		f.remember(&m)
	}
	return err
}

// begin records that a copy is running, and keeps a higher floor of an earlier one.
func (f *markFile) begin(floor uint64) error {
	m, _ := f.get()
	return f.set(Mark{Copying: true, Floor: max(m.Floor, floor)})
}

// raiseFloor records, during a copy, that the device may hold bytes of entries up to floor. It returns the highest
// floor recorded.
func (f *markFile) raiseFloor(floor uint64) (uint64, error) {
	if m, _ := f.get(); floor <= m.Floor {
		return m.Floor, nil
	}
	return floor, f.set(Mark{Copying: true, Floor: floor})
}

// clear removes the mark of a finished copy whose floor has been applied.
func (f *markFile) clear(applied uint64) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	if m, exists := f.get(); !exists || m.Copying || applied < m.Floor {
		return nil
	}
	err := f.commit(func() error { return os.Remove(filepath.Join(f.dir, MarkFile)) })
	if err == nil {
		f.remember(nil)
	}
	return err
}
