package year

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
)

// tree has the hash of each file, by its path from the root of dfs.
type tree = map[string]string

type content struct {
	hash  string
	bytes int64
}

// files makes the programs' calls, and keeps the model of what the cluster must hold. It is safe for concurrent use.
type files struct {
	*site
	refusals atomic.Int64
	// removing keeps removals from making room between an ENOSPC and its check.
	removing sync.RWMutex

	mu    sync.Mutex
	model map[string]content
}

func newFiles(s *site) *files { return &files{site: s, model: map[string]content{}} }

func (f *files) expect(name string, data []byte) {
	hash := hashOf(data)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.model[name] = content{hash: hash, bytes: int64(len(data))}
}

func (f *files) tree() tree {
	f.mu.Lock()
	defer f.mu.Unlock()
	hashes := tree{}
	for name, c := range f.model {
		hashes[name] = c.hash
	}
	return hashes
}

// list returns the sorted names with that prefix, and the files' total size. Programs choose names that sort by age.
func (f *files) list(prefix string) (names []string, bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for name, c := range f.model {
		if strings.HasPrefix(name, prefix) {
			names = append(names, name)
			bytes += c.bytes
		}
	}
	slices.Sort(names)
	return names, bytes
}

// remove must succeed however full the cluster is.
func (f *files) remove(m *harness.Mount, name string) error {
	f.removing.Lock()
	defer f.removing.Unlock()
	f.mu.Lock()
	delete(f.model, name)
	f.mu.Unlock()
	return os.Remove(m.Path(name))
}

// edit opens or creates a file for change, and syncs it afterwards. A lack of space must not wait for that fsync.
func (f *files) edit(m *harness.Mount, name string, change func(*os.File) error) error {
	var file *os.File
	err := f.demand(m, 0, func() (err error) {
		file, err = os.OpenFile(m.Path(name), os.O_RDWR|os.O_CREATE, 0o644)
		return err
	})
	if err != nil {
		return err
	}
	err = change(file)
	return cmp.Or(unlessRefused(err), file.Sync(), file.Close(), err)
}

// writeAt returns how many bytes the kernel has accepted.
func (f *files) writeAt(m *harness.Mount, file *os.File, data []byte, offset int) (written int, err error) {
	err = f.demand(m, 0, func() error {
		n, err := pwriteAll(file, data[written:], offset+written)
		written += n
		return err
	})
	return written, err
}

// create writes a new file. If space runs out, the file keeps the bytes that were accepted.
func (f *files) create(m *harness.Mount, name string, data []byte) error {
	return f.edit(m, name, func(file *os.File) error {
		written, err := f.writeAt(m, file, data, 0)
		f.expect(name, data[:written])
		return err
	})
}

// pwriteAll is File.WriteAt, but also counts a short write that comes before an error.
func pwriteAll(file *os.File, data []byte, offset int) (written int, err error) {
	for written < len(data) {
		n, err := unix.Pwrite(int(file.Fd()), data[written:], int64(offset+written))
		if err != nil {
			return written, &os.PathError{Op: "write", Path: file.Name(), Err: err}
		}
		written += n
	}
	return written, nil
}

// noise returns bytes that do not compress.
func noise(random *rand.Rand, bytes int) []byte {
	data := make([]byte, 0, bytes+8)
	for len(data) < bytes {
		data = binary.LittleEndian.AppendUint64(data, random.Uint64())
	}
	return data[:bytes]
}
