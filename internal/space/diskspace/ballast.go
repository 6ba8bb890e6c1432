package diskspace

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"dfs/internal/base/chans"
	"dfs/internal/space"
)

const (
	ballastDir    = "ballast"
	ballastPrefix = "piece-"
	// smallFilesBytes is the room that MakeRoom provides beyond its argument.
	smallFilesBytes = 256 << 10
)

// ballast is disk space that a node holds for the day when another program fills the disk. It comes in several files,
// because that program may take whatever is released, and because btrfs frees only whole extents.
type ballast struct {
	dir      string
	bytes    atomic.Int64
	releases atomic.Int64

	mu    sync.Mutex
	files []ballastFile
}

type ballastFile struct {
	path  string
	bytes int64
}

func (b *ballast) open(dir string) {
	b.dir = dir
	entries, _ := os.ReadDir(dir) // missing at first
	for _, entry := range entries {
		if !entry.Type().IsRegular() || !strings.HasPrefix(entry.Name(), ballastPrefix) {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		b.note(ballastFile{path, allocated(path)}) // a copied file may be sparse
	}
}

func allocated(path string) int64 {
	var st unix.Stat_t
	if unix.Stat(path, &st) != nil {
		return 0
	}
	return st.Blocks * 512
}

func (b *ballast) note(p ballastFile) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.files = append(b.files, p)
	b.bytes.Add(p.bytes)
}

func (b *ballast) add(bytes int64) error {
	if err := os.Mkdir(b.dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	path, err := b.create(bytes)
	if err == nil {
		b.note(ballastFile{path, bytes})
	}
	return err
}

// create makes a file that takes so many bytes. ZFS allocates nothing in advance and stores no zeros.
func (b *ballast) create(bytes int64) (path string, err error) {
	f, err := os.CreateTemp(b.dir, ballastPrefix)
	if err != nil {
		return "", err
	}
	err = unix.Fallocate(int(f.Fd()), 0, 0, bytes)
	if !isFull(err) && allocated(f.Name()) < bytes {
		_, err = io.CopyN(f, rand.Reader, bytes)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		discard(f.Name())
	}
	return f.Name(), err
}

// discard truncates first, because XFS frees a removed file in the background. The next start finds a file that stays.
func discard(path string) {
	_ = os.Truncate(path, 0)
	_ = os.Remove(path)
}

// release frees one file, unless another caller has done so since releases was seen. It returns false if none is left.
func (b *ballast) release(seen int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.releases.Load() != seen {
		return true
	}
	if len(b.files) == 0 {
		return false
	}
	last := b.files[len(b.files)-1]
	b.files = b.files[:len(b.files)-1]
	b.bytes.Add(-last.bytes)
	discard(last.path)
	b.releases.Add(1)
	return true
}

func isFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// Retry calls write, and again after releasing ballast for as long as it finds the disk full. write must write all of its
// bytes each time: a bare sync must never be repeated. A nil Owner calls it once.
func (o *Owner) Retry(write func() error) error {
	if o == nil {
		return write()
	}
	for {
		seen := o.ballast.releases.Load()
		err := write()
		if err == nil || !isFull(err) {
			return err
		}
		o.strained.Store(true)
		chans.Wake(o.alarms)
		if !o.ballast.release(seen) {
			return o.Explain(err)
		}
	}
}

// MakeRoom releases ballast until so many bytes and a few small files fit. It precedes writes that cannot be repeated.
// It tries a write, since statfs does not tell whether this process may use the blocks that are reserved for root.
func (o *Owner) MakeRoom(bytes int64) {
	if o == nil || o.ballast.bytes.Load() == 0 {
		return
	}
	bytes += smallFilesBytes
	if v, err := o.statfs(); err != nil || v.free >= bytes+space.BallastFileBytesMax && v.kind != unix.BTRFS_SUPER_MAGIC {
		return
	}
	_ = o.Retry(func() error { // the real write reports a lack of room
		path, err := o.ballast.create(bytes)
		if err == nil {
			discard(path)
		}
		return err
	})
}

// errReserved is the one case in which ballast does not help.
var errReserved = errors.New("the free blocks of this ext4 are reserved for root: " +
	"free some space, or end the reservation with tune2fs -m 0")

// Explain adds advice to an error that root's reserved blocks have caused.
func (o *Owner) Explain(err error) error {
	if !isFull(err) || errors.Is(err, errReserved) || os.Geteuid() == 0 {
		return err
	}
	if v, statErr := o.statfs(); statErr != nil || v.kind != unix.EXT4_SUPER_MAGIC || v.reserved <= ext4OwnBytes {
		return err
	}
	return fmt.Errorf("%w; %w", err, errReserved)
}
