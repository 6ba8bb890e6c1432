// Package overlay lets a program change the files of a directory without writing to that directory.
//
// The changed pages go to one scratch file, and reads see them in place of the original's. The scratch file has no
// name, so nothing outlives the process. It needs neither holes nor a sync.
package overlay

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"
)

const pageBytes = 4096

// Dir is a directory with its changes. It and its files are safe for concurrent use.
type Dir struct {
	Path string

	mu      sync.RWMutex // also guards the files
	scratch *os.File
	end     int64   // of the scratch file
	unused  []int64 // places in the scratch file
}

// New overlays the directory at path, and creates the scratch file in scratchDir.
func New(path, scratchDir string) (*Dir, error) {
	scratch, err := os.CreateTemp(scratchDir, ".dfs-scratch-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(scratch.Name()); err != nil {
		_ = scratch.Close() // it is empty
		return nil, err
	}
	return &Dir{Path: path, scratch: scratch}, nil
}

// Close discards all changes.
func (d *Dir) Close() error { return d.scratch.Close() }

// Open opens a file. With create, a missing file is empty. The changes belong to the returned File.
func (d *Dir) Open(name string, create bool) (*File, error) {
	f := &File{dir: d, changed: map[int64]int64{}}
	original, err := os.Open(filepath.Join(d.Path, name))
	if create && os.IsNotExist(err) {
		return f, nil
	} else if err != nil {
		return nil, err
	}
	f.original = original
	if f.size, err = original.Seek(0, io.SeekEnd); err != nil {
		return nil, cmp.Or(err, original.Close())
	}
	return f, nil
}

// File is a sparse file of a Dir.
type File struct {
	dir      *Dir
	original *os.File // nil for a new file
	size     int64
	changed  map[int64]int64 // places in the scratch file, by page
	punched  []pages         // ascending and apart; a changed page overrides them
}

// pages is the pages [first, end).
type pages struct{ first, end int64 }

// ReadAt fills p. Holes and what lies beyond the end read as zeros.
func (f *File) ReadAt(p []byte, off int64) error {
	f.dir.mu.RLock()
	defer f.dir.mu.RUnlock()
	return f.read(p, off)
}

func (f *File) read(p []byte, off int64) error {
	for len(p) > 0 {
		page := off / pageBytes
		n := min(int64(len(p)), pageBytes-off%pageBytes)
		var err error
		if place, ok := f.changed[page]; ok {
			_, err = f.dir.scratch.ReadAt(p[:n], place+off%pageBytes)
		} else if f.isOriginal(page) {
			for n < int64(len(p)) && f.isOriginal((off+n)/pageBytes) {
				n = min(int64(len(p)), n+pageBytes)
			}
			err = f.readOriginal(p[:n], off)
		} else {
			clear(p[:n])
		}
		if err != nil {
			return err
		}
		p, off = p[n:], off+n
	}
	return nil
}

func (f *File) isOriginal(page int64) bool {
	_, isChanged := f.changed[page]
	i := sort.Search(len(f.punched), func(i int) bool { return f.punched[i].end > page })
	isPunched := i < len(f.punched) && f.punched[i].first <= page
	return f.original != nil && !isChanged && !isPunched
}

func (f *File) readOriginal(p []byte, off int64) error {
	n, err := f.original.ReadAt(p, off)
	if err == io.EOF {
		clear(p[n:])
		return nil
	}
	return err
}

// WriteAt changes the bytes at off. A write into part of a page fails if the original of that page is unreadable.
func (f *File) WriteAt(p []byte, off int64) error {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	f.size = max(f.size, off+int64(len(p)))
	return f.write(p, off)
}

func (f *File) write(p []byte, off int64) error {
	for len(p) > 0 {
		n := min(int64(len(p)), pageBytes-off%pageBytes)
		if err := f.writeInPage(p[:n], off/pageBytes, off%pageBytes); err != nil {
			return err
		}
		p, off = p[n:], off+n
	}
	return nil
}

func (f *File) writeInPage(p []byte, page, within int64) error {
	if place, ok := f.changed[page]; ok {
		_, err := f.dir.scratch.WriteAt(p, place+within)
		return err
	}
	if len(p) < pageBytes {
		whole := make([]byte, pageBytes)
		if err := f.read(whole, page*pageBytes); err != nil {
			return err
		}
		copy(whole[within:], p)
		p = whole
	}
	place := f.dir.allocate()
	if _, err := f.dir.scratch.WriteAt(p, place); err != nil {
		return err
	}
	f.changed[page] = place
	return nil
}

func (d *Dir) allocate() (place int64) {
	if last := len(d.unused) - 1; last >= 0 {
		place, d.unused = d.unused[last], d.unused[:last]
		return place
	}
	d.end += pageBytes
	return d.end - pageBytes
}

// Punch makes n bytes at off read as zeros. The size stays.
func (f *File) Punch(off, n int64) error {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	whole := pages{first: (off + pageBytes - 1) / pageBytes, end: (off + n) / pageBytes}
	if whole.first >= whole.end {
		return f.write(make([]byte, n), off)
	}
	f.forget(whole)
	f.addPunched(whole)
	head, tail := make([]byte, whole.first*pageBytes-off), make([]byte, (off+n)%pageBytes)
	return cmp.Or(f.write(head, off), f.write(tail, whole.end*pageBytes))
}

// forget drops the changes of some pages. A punch may span terabytes, so it walks the smaller of the two sets.
func (f *File) forget(run pages) {
	drop := func(page int64) {
		if place, ok := f.changed[page]; ok && page >= run.first && page < run.end {
			f.dir.unused = append(f.dir.unused, place)
			delete(f.changed, page)
		}
	}
	if run.end-run.first > int64(len(f.changed)) {
		for page := range f.changed {
			drop(page)
		}
		return
	}
	for page := run.first; page < run.end; page++ {
		drop(page)
	}
}

func (f *File) addPunched(run pages) {
	from := sort.Search(len(f.punched), func(i int) bool { return f.punched[i].end >= run.first })
	to := sort.Search(len(f.punched), func(i int) bool { return f.punched[i].first > run.end })
	if from < to {
		run = pages{min(run.first, f.punched[from].first), max(run.end, f.punched[to-1].end)}
	}
	f.punched = slices.Replace(f.punched, from, to, run)
}

// Size returns the size in bytes.
func (f *File) Size() (int64, error) {
	f.dir.mu.RLock()
	defer f.dir.mu.RUnlock()
	return f.size, nil
}

// Grow raises the size to at least size bytes.
func (f *File) Grow(size int64) error {
	f.dir.mu.Lock()
	defer f.dir.mu.Unlock()
	f.size = max(f.size, size)
	return nil
}

// Close closes the original.
func (f *File) Close() error {
	if f.original == nil {
		return nil
	}
	return f.original.Close()
}
