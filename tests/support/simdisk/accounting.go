package simdisk

import (
	"syscall"
	"time"
)

// Accounting is how the file system of a pool disk takes and counts space. The zero value is ext4.
type Accounting struct {
	// Lag is the time between two commits. st_blocks and statfs show the state of the last one, whatever was synced.
	Lag time.Duration
	// RecordBytes is the unit of allocation, a multiple of 4 KiB. A punch writes zeros into a record that it covers partly.
	RecordBytes int64
	// Compresses makes zeros take no space, and other data half of its size.
	Compresses bool
	// WholeExtents is the reply of FreesWholeExtents. It does not change what a punch frees.
	WholeExtents bool
}

// The file systems that differ most from ext4.
var (
	ZFS             = Accounting{Lag: 5 * time.Second, RecordBytes: 128 << 10}
	CompressingZFS  = Accounting{Lag: 5 * time.Second, RecordBytes: 128 << 10, Compresses: true}
	BtrfsLargePages = Accounting{RecordBytes: 16 << 10, WholeExtents: true}
)

// accounts is the state of a Disk's Accounting.
type accounts struct {
	Accounting
	committed    map[int]uint64 // the bytes of each file, by its id
	commitTime   time.Time
	writtenBytes int64
}

// SetAccounting changes the file system of a pool disk that is not in use.
func (d *Disk) SetAccounting(a Accounting) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.accounts = accounts{Accounting: a}
}

// WrittenBytes returns what was written to the files of a pool disk, with the zeros that punches have written.
func (d *Disk) WrittenBytes() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.accounts.writtenBytes
}

func (a Accounting) recordBytes() int64 { return max(a.RecordBytes, page) }

// taken returns the bytes that a file really takes.
func (a Accounting) taken(f *file) uint64 {
	if !a.Compresses && a.recordBytes() == page {
		return uint64(len(f.pages)) * page
	}
	records, dataPages := map[int64]bool{}, uint64(0)
	for n, content := range f.pages {
		records[n*page/a.recordBytes()] = true
		if content != zeroPage {
			dataPages++
		}
	}
	if a.Compresses {
		return dataPages * page / 2
	}
	return uint64(len(records)) * uint64(a.recordBytes())
}

// commitAccounts needs mu. It precedes each change, so the files are still as they were when the commit was due.
func (d *Disk) commitAccounts() {
	a := &d.accounts
	if a.Lag == 0 {
		return
	}
	due := time.Now().Truncate(a.Lag)
	if !due.After(a.commitTime) {
		return
	}
	a.committed, a.commitTime = map[int]uint64{}, due
	for _, id := range d.names {
		a.committed[id] = a.taken(d.files[id])
	}
}

// shownBytes is st_blocks. It needs mu.
func (d *Disk) shownBytes(f *file) uint64 {
	if d.accounts.Lag == 0 {
		return d.accounts.taken(f)
	}
	d.commitAccounts()
	return d.accounts.committed[f.id]
}

// shownTotal is the use that statfs shows. It needs mu.
func (d *Disk) shownTotal() (sum uint64) {
	if d.accounts.Lag == 0 {
		return d.takenTotal()
	}
	d.commitAccounts()
	for _, bytes := range d.accounts.committed {
		sum += bytes
	}
	return sum
}

// takenTotal needs mu.
func (d *Disk) takenTotal() (sum uint64) {
	for _, names := range []map[string]int{d.names, d.blocks} {
		for _, id := range names {
			sum += d.accounts.taken(d.files[id])
		}
	}
	return sum
}

func (f poolFile) Used() (uint64, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	return f.d.shownBytes(f.f), nil
}

func (f poolFile) RecordBytes() int64 { return f.d.accounts.recordBytes() }

func (f poolFile) FreesWholeExtents() bool { return f.d.accounts.WholeExtents }

func (f poolFile) WriteAt(p []byte, off int64) error {
	f.d.mu.Lock()
	f.d.accounts.writtenBytes += int64(len(p))
	filledByRounding := f.RecordBytes() > page && f.d.full > 0 && f.d.takenTotal() >= uint64(f.d.full)*page
	f.d.mu.Unlock()
	if filledByRounding {
		return syscall.ENOSPC
	}
	return f.blockFile.WriteAt(p, off)
}

func (f poolFile) Punch(off, n int64) error {
	record := f.RecordBytes()
	if record == page {
		return f.blockFile.Punch(off, n)
	}
	size, _ := f.Size() // never fails
	for end := off + n; off < min(end, size); {
		start := off / record * record
		length := min(end, start+record) - off
		change := Op{kind: Punch, off: off, size: length}
		f.d.mu.Lock()
		if length < record && f.f.missing(start, record) < int(record/page) {
			change = Op{kind: Write, off: off, data: make([]byte, min(length, size-off))}
			f.d.accounts.writtenBytes += int64(len(change.data))
		}
		f.d.mu.Unlock()
		if err := f.change(change); err != nil {
			return err
		}
		off += length
	}
	return nil
}
