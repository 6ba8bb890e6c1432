package disk

import (
	"cmp"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"dfs/internal/base/hostfile/jsonfile"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/pool/slot"
)

// Offline is a pool disk that no node uses. It is only read, so it may be on a read-only mount.
type Offline struct {
	Label    Label
	LabelErr error // why Label is zero
	Copies   []OfflineCopy

	lock *os.File
}

// OfflineCopy is one file of an Offline.
type OfflineCopy struct {
	slot.Part
	ID   slot.Stamp
	Path string
}

// OpenOffline lists the copies in dir, which for a vault is the unlocked inner directory. It keeps nodes out until Close.
// KindBusy: a node uses the disk.
func OpenOffline(dir string) (*Offline, error) {
	lock, err := lockfile.Share(dir)
	if err != nil {
		return nil, err
	}
	names, err := lock.Readdirnames(0)
	if err != nil {
		return nil, cmp.Or(err, lock.Close())
	}
	o := &Offline{lock: lock}
	for _, name := range names {
		if part, id, ok := parseCopyName(name); ok {
			o.Copies = append(o.Copies, OfflineCopy{part, id, filepath.Join(dir, name)})
		}
	}
	content, err := fs.ReadFile(os.DirFS(dir), labelName)
	if err == nil {
		err = jsonfile.Decode(content, labelMagic, formatVersion, &o.Label)
	}
	o.LabelErr = err
	return o, nil
}

// Close unlocks the directory.
func (o *Offline) Close() error { return o.lock.Close() }

// CopyReader reads an OfflineCopy.
type CopyReader struct {
	part slot.Part
	file File
	disk Disk // only counts the read errors
}

// Open opens the copy for reading.
func (c OfflineCopy) Open() (*CopyReader, error) {
	f, err := os.Open(c.Path)
	if err != nil {
		return nil, err
	}
	return &CopyReader{part: c.Part, file: &osFile{File: f}}, nil
}

// Close closes the file.
func (r *CopyReader) Close() error { return r.file.Close() }

// ReadRows is Disk.ReadRows.
func (r *CopyReader) ReadRows(n int, want slot.Mask, image []byte) (Remains, error) {
	return r.disk.bufferAt(image).readRows(r.file, r.part, n, want&r.part.Shard.Rows(slot.Full))
}

// Summary describes the copy's slots in order, without verifying their blocks. It reads the heads of those slots that
// the stored summary lacks, as after a crash.
func (r *CopyReader) Summary() []slot.Info {
	list := slices.Collect(r.heldBackward())
	slices.Reverse(list)
	return list
}

// heldBackward is Summary from the last slot on. It reads no head before it is asked for.
func (r *CopyReader) heldBackward() iter.Seq[slot.Info] {
	return func(yield func(slot.Info) bool) {
		stored := make([]byte, summaryBytes)
		if r.file.ReadAt(stored, 0) != nil {
			clear(stored)
		}
		size, _ := r.file.Size() // after an error, only the stored entries count
		s := r.disk.bufferAt(make([]byte, slot.BlockSize))
		for n, more := slot.PerSegment-1, true; n >= 0 && more; n-- {
			e := decodeEntry(r.part.Ref(n), stored[n*entryBytes:])
			switch {
			case e.state.isHeld():
				more = yield(e.Info)
			case e.state == statePunched, slotOffset(r.part.Shard, n) >= size:
			case s.read(r.file, r.part, n, 0) == nil:
				more = yield(s.Info)
			}
		}
	}
}
