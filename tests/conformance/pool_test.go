package conformance

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/pool/slot"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

const (
	piece         = slot.PieceBytes
	pooledBytes   = 2*piece + 70_000
	poolDiskBytes = 512 << 20
)

// pooledCall changes a pooled file within a span.
type pooledCall func(s *script, fd int, off, n int64) error

func allocateWith(mode uint32) pooledCall {
	return func(_ *script, fd int, off, n int64) error { return unix.Fallocate(fd, mode, off, n) }
}

var pooledCalls = map[string]pooledCall{
	"allocate": allocateWith(0),
	"zero":     allocateWith(unix.FALLOC_FL_ZERO_RANGE),
	"punch": func(s *script, fd int, off, n int64) error {
		err := unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, n)
		hole, holeErr := unix.Seek(fd, 0, unix.SEEK_HOLE)
		data, dataErr := unix.Seek(fd, hole, unix.SEEK_DATA)
		if off+n < pooledBytes { // file systems differ in whether they free a last, partial block
			s.note("hole at %d %s, data at %d %s", hole, errno(holeErr), data, errno(dataErr))
		}
		return err
	},
	"write": func(_ *script, fd int, off, n int64) error {
		_, err := unix.Pwrite(fd, []byte(strings.Repeat("w", int(n))), off)
		return err
	},
	"truncate": func(s *script, fd int, off, n int64) error {
		s.op("shorter", unix.Ftruncate(fd, off))
		return unix.Ftruncate(fd, off+n)
	},
	"copy": func(_ *script, fd int, off, n int64) error {
		for to, end := int64(4*piece+1), min(off+n, pooledBytes); off < end; {
			if copied, err := unix.CopyFileRange(fd, &off, fd, &to, int(end-off), 0); err != nil || copied == 0 {
				return err
			}
		}
		return nil
	},
	"map": func(s *script, fd int, off, n int64) error {
		p, err := unix.Mmap(fd, 0, pooledBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err != nil {
			return err
		}
		for at := off; at < min(off+n, pooledBytes); at += 3000 {
			p[at]++
		}
		s.op("msync", unix.Msync(p, unix.MS_SYNC))
		return unix.Munmap(p)
	},
}

// pooledSpans lie within a block, across two pieces, on a whole piece, and across the end of the file.
var pooledSpans = [][2]int64{{5000, 100}, {piece - 9000, 20_000}, {piece, piece}, {2*piece - 1, piece}}

// pooledCase is one call on a file of its own.
type pooledCase struct {
	file   string
	mount  *harness.Mount
	call   pooledCall
	off, n int64
}

func (c pooledCase) change(s *script) {
	fd := s.open(c.file, unix.O_RDWR, 0)
	s.op("the call", c.call(s, fd, c.off, c.n))
	s.op("close", unix.Close(fd))
	c.read(s)
}

func (c pooledCase) read(s *script) {
	b, err := os.ReadFile(c.file)
	s.note("%d bytes, hash %x: %s", len(b), sha256.Sum256(b), errno(err))
	s.stat(c.file)
}

// TestPool compares calls on pooled files with a local file system, on both kinds of mount. The files are read while a
// disk rots, changed while a lost disk heals, and read again after the loss of a second disk.
func TestPool(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{TLS: true, Pool: &harness.Pool{DiskBytes: poolDiskBytes}})
	own, local := c.Mount(), localDir(t)
	var cases []pooledCase
	for kind, m := range map[string]*harness.Mount{"own": c.Mount(), "thin": c.Mount("-o", "via,shared-mmap")} {
		for name, call := range pooledCalls {
			for i, span := range pooledSpans {
				file := fmt.Sprint(kind, "-", name, "-", i)
				harness.WriteRandom(t, own.Path(file), file, 1, pooledBytes)
				harness.WriteRandom(t, filepath.Join(local, file), file, 1, pooledBytes)
				cases = append(cases, pooledCase{file, m, call, span[0], span[1]})
			}
		}
	}
	same := func(what string, m *harness.Mount, f func(*script)) {
		t.Helper()
		if want, got := strings.Join(run(t, local, f), "\n"), strings.Join(run(t, m.Dir, f), "\n"); got != want {
			t.Errorf("%s\nlocal: %s\nmount: %s", what, want, got)
		}
	}
	readCold := func(when string) {
		t.Helper()
		m := c.Mount()
		for _, k := range cases {
			same(k.file+" "+when, m, k.read)
		}
	}
	c.WaitPooled(len(cases) * pooledBytes)
	repair := c.RotPool()
	readCold("while a disk rots")
	repair()

	replace := c.LosePoolDisk()
	for _, k := range cases {
		same(k.file, k.mount, k.change)
	}
	for name, f := range dataScripts {
		compare(t, own, name, f)
	}
	replace(c.NewDisk(poolDiskBytes))

	replace = c.LosePoolDisk()
	readCold("after the second loss")
	t.Run("rsync", func(t *testing.T) { rsync(t, own) })
	replace(c.NewDisk(poolDiskBytes))
	c.Check()
}
