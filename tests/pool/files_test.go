package pool

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const unit = mib / 2

// TestPooledFileCalls makes the same system calls on a pooled file and on a local one. The file is larger than the store.
func TestPooledFileCalls(t *testing.T) {
	tier.Long(t)
	const size = 40 * unit
	s := newSite(t, testcluster.Options{NodeFlags: []string{"--capacity", "16M"}, Copies: 2})
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	local, mounts := t.TempDir()+"/f", map[string]*harness.Mount{"full": s.mount, "thin": s.Mount("-o", "via,shared-mmap")}
	must(t, os.WriteFile(local, data, 0o600))
	s.changeFile(local)
	want, err := os.ReadFile(local)
	must(t, err)
	for name, m := range mounts {
		must(t, os.WriteFile(m.Path(name), data, 0o600))
	}
	s.WaitIdle()
	s.Run("snapshot", "create", "before")
	for name, m := range mounts {
		s.changeFile(m.Path(name))
	}
	for _, m := range mounts {
		for name := range mounts {
			for path, want := range map[string][]byte{m.Path(name): want, m.Path(".dfs", "snapshots", "before", name): data} {
				if got, err := os.ReadFile(path); !bytes.Equal(got, want) {
					t.Errorf("%s has other contents: %v", path, err)
				}
			}
		}
	}
	s.Check()
}

// changeFile changes a file of 40 units by a mapping, a write, a copy, a hole, a truncation and an allocation.
func (s *site) changeFile(path string) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	must(s.t, err)
	fd := int(f.Fd())
	mapped, err := unix.Mmap(fd, 0, 2*unit, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	must(s.t, err)
	for at := 100; at < len(mapped); at += 5000 {
		mapped[at]++
	}
	must(s.t, unix.Msync(mapped, unix.MS_SYNC))
	must(s.t, unix.Munmap(mapped))
	_, err = f.WriteAt([]byte("overwrite"), 39*unit-4)
	must(s.t, err)
	for from, to := int64(20*unit+1), int64(4*unit); to < 7*unit; {
		_, err := unix.CopyFileRange(fd, &from, fd, &to, int(7*unit-to), 0)
		must(s.t, err)
	}
	must(s.t, unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 10*unit-7, 2*unit+14))
	if at, err := f.Seek(0, unix.SEEK_HOLE); at != 10*unit {
		s.t.Errorf("%s: the first hole is at %d: %v", path, at, err)
	}
	must(s.t, f.Truncate(39*unit+5001))
	must(s.t, unix.Fallocate(fd, 0, 30*unit, 40*unit))
	must(s.t, f.Close())
}
