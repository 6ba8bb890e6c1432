package storage

import (
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"

	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/jsonfile"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

const (
	memoryName    = "disks.json"
	memoryMagic   = "dfs-disks"
	memoryVersion = 1
)

// record is a remembered disk. After a disk is forgotten or moved, its old path keeps a record with the ID 0. So a
// configuration that still names the path does not format a bare mount point.
type record struct {
	Path    string      `json:"path"`
	ID      slot.DiskID `json:"id,string"`
	Cluster string      `json:"cluster,omitempty"`
	disk.Hardware
}

type memoryFile struct {
	Disks []record `json:"disks"`
}

// memory is the list of disks in a node's data directory. Only the reporter changes it.
type memory struct {
	dir  string
	file atomic.Pointer[memoryFile]
}

func loadMemory(dir string) (*memory, error) {
	m, path := &memory{dir: dir}, filepath.Join(dir, memoryName)
	m.file.Store(&memoryFile{})
	b, err := hostfile.ReadSmall(path)
	if err == nil {
		err = jsonfile.Decode(b, memoryMagic, memoryVersion, m.file.Load())
	}
	if err != nil && !os.IsNotExist(err) {
		return nil, errors.New(errors.KindOf(err),
			"the file %s: %w; to list the disks anew, mount them all, and add them again after you have run: %s",
			path, err, advice.MoveAside(path))
	}
	return m, nil
}

// ForgetPaths makes a stopped node forget where its disks are. The disks keep their data.
func ForgetPaths(data string) error { return os.RemoveAll(filepath.Join(data, memoryName)) }

func (m *memory) records() []record { return m.file.Load().Disks }

func (m *memory) hasDisk(id slot.DiskID) bool {
	return id != 0 && slices.ContainsFunc(m.records(), func(r record) bool { return r.ID == id })
}

func (m *memory) hasPath(path string) bool {
	return slices.ContainsFunc(m.records(), func(r record) bool { return r.Path == path })
}

// remember stores the records in one write, so that a crash cannot separate two disks that have swapped paths.
func (m *memory) remember(records ...record) error {
	list := m.records()
	for _, r := range records {
		if !slices.Contains(list, r) {
			list = replaceRecord(list, r.ID, r)
		}
	}
	if slices.Equal(list, m.records()) {
		return nil
	}
	return m.store(memoryFile{list})
}

// retire keeps only the path of a disk.
func (m *memory) retire(r record) error {
	return m.store(memoryFile{replaceRecord(m.records(), r.ID, record{Path: r.Path})})
}

// replaceRecord returns a new list, in which the record of a disk is retired, and next is added.
func replaceRecord(old []record, id slot.DiskID, next record) (list []record) {
	for _, r := range old {
		if r.ID == id {
			r = record{Path: r.Path}
		}
		if r != (record{Path: next.Path}) {
			list = append(list, r)
		}
	}
	return append(list, next)
}

func (m *memory) store(file memoryFile) error {
	b, err := jsonfile.Encode(memoryMagic, memoryVersion, file)
	if err == nil {
		err = durable.WriteFile(m.dir, memoryName, b)
	}
	if err == nil {
		m.file.Store(&file)
	}
	return err
}
