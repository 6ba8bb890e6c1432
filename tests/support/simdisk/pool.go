package simdisk

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"dfs/pool/disk"
)

// Mounts is a machine's pool disks by path. Each is a Disk that holds nothing else, and SetRoom gives it a size. A nil
// Disk is a path that does not exist. Unlike other files, a pool disk's files hang in reads too, and cannot be read
// while the power is off.
type Mounts map[string]*Disk

var _ disk.Machine = Mounts{}

// FileSystem implements disk.Machine. To let a disk share the store's file system, mount it at the data directory too.
func (m Mounts) FileSystem(path string) (string, error) { return fmt.Sprintf("%p", m[path]), nil }

// IsMountPoint implements disk.Machine.
func (m Mounts) IsMountPoint(path string) bool { return m[path] != m[filepath.Dir(path)] }

// Drives implements disk.Machine.
func (Mounts) Drives(string) []string { return nil }

// Open implements disk.Machine. It takes no lock.
func (m Mounts) Open(path string) (disk.Dir, error) {
	if m[path] == nil {
		return nil, syscall.ENOENT
	}
	return poolDir{Log{m[path]}}, m[path].access()
}

// access counts an access that reaches the disk without changing it.
func (d *Disk) access() error {
	d.wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.accesses++
	if d.off {
		return ErrPower
	}
	return nil
}

// Accesses returns the number of operations, and of the reads and opens of a pool disk.
func (d *Disk) Accesses() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.accesses
}

// RotCopy flips a bit in a page of a copy on a pool disk. It returns false if no copy has a page.
func (d *Disk) RotCopy() (what string, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(d.names)), func(name string) bool {
		isCopy := strings.HasSuffix(name, ".copy") || strings.HasSuffix(name, ".shard")
		return !isCopy || len(d.files[d.names[name]].pages) == 0
	})
	if len(names) == 0 {
		return "", false
	}
	name := names[d.rng.IntN(len(names))]
	f := d.files[d.names[name]]
	off := slices.Sorted(maps.Keys(f.pages))[d.rng.IntN(len(f.pages))]*page + d.rng.Int64N(page)
	f.rot(off, d.rng.IntN(8))
	return fmt.Sprintf("%s, byte %d", name, off), true
}

// RotBlock flips a bit in each page of a pool disk that equals block. It returns the number of those pages.
func (d *Disk) RotBlock(block []byte) int {
	return d.eachPage(block, func(f *file, off int64) { f.rot(off, 0) })
}

// CountBlock returns how many pages of a pool disk equal block.
func (d *Disk) CountBlock(block []byte) int { return d.eachPage(block, func(*file, int64) {}) }

func (d *Disk) eachPage(block []byte, visit func(f *file, off int64)) (count int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, id := range d.names {
		for n, content := range d.files[id].pages {
			if string(content[:]) == string(block) {
				visit(d.files[id], n*page)
				count++
			}
		}
	}
	return count
}

type poolDir struct{ Log }

func (d poolDir) Open(name string, create bool) (disk.File, error) {
	if err := d.access(); err != nil {
		return nil, err
	}
	if _, err := d.Stat(name); err != nil && !create {
		return nil, err
	}
	f, err := d.Log.Open(name, create)
	if err != nil {
		return nil, err
	}
	return poolFile{blockFile(f.(logFile))}, nil
}

func (d poolDir) Rename(from, to string) error {
	return d.changeName(Op{kind: Rename, name: from, to: to})
}

func (d poolDir) Remove(name string) error { return d.changeName(Op{kind: Remove, name: name}) }

func (d poolDir) changeName(o Op) error {
	d.wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, exists := d.names[o.name]; !exists {
		return syscall.ENOENT
	}
	return d.change(o)
}

func (d poolDir) List() (map[string]uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	used := map[string]uint64{}
	for name, id := range d.names {
		used[name] = d.shownBytes(d.files[id])
	}
	return used, nil
}

func (d poolDir) Used(name string) (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id, exists := d.names[name]
	if !exists {
		return 0, syscall.ENOENT
	}
	return d.shownBytes(d.files[id]), nil
}

func (d poolDir) Stat(name string) (disk.Volume, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.off {
		return disk.Volume{}, ErrPower
	}
	if _, exists := d.names[name]; !exists && name != "." {
		return disk.Volume{}, syscall.ENOENT
	}
	pages := d.full
	if pages == 0 {
		pages = 1 << 28
	}
	size := uint64(pages) * page
	return disk.Volume{SizeBytes: size, FreeBytes: size - min(size, d.shownTotal())}, nil
}

func (d poolDir) Probe() error { return d.access() }

func (poolDir) Settle() {}

func (poolDir) Hardware() disk.Hardware { return disk.Hardware{} }

func (poolDir) IsSSD() bool { return false }

func (poolDir) Drives() []string { return nil }

func (d poolDir) Birth(string) string { return d.birth }

// SetBirth sets the reply of a pool disk's Birth. Clone keeps it, as a copy of the device does. The disk must not be in use.
func (d *Disk) SetBirth(birth string) { d.birth = birth }

type poolFile struct{ blockFile }

func (f poolFile) ReadAt(p []byte, off int64) error {
	if err := f.d.access(); err != nil {
		return err
	}
	return f.blockFile.ReadAt(p, off)
}

func (poolFile) EmptyIfRemoved()      {}
func (poolFile) Allocate(int64) error { return nil }

func (poolFile) WriteBehind() error  { return nil }
func (poolFile) Prefetch(_, _ int64) {}
func (poolFile) Evict(_, _ int64)    {}

// HasSynced reports whether any power loss would leave a file with this prefix and suffix, and with data in the sector
// at off.
func (d *Disk) HasSynced(prefix, suffix string, off int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, id := range d.durable {
		if f := d.files[id]; strings.HasPrefix(name, prefix) && strings.HasSuffix(name, suffix) {
			var now, zeros [sector]byte
			f.get(now[:], off)
			return now != zeros && !slices.Contains(f.versions[off/sector], zeros)
		}
	}
	return false
}
