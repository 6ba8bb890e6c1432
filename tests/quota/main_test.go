package quota

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
)

const mib = 1 << 20

func TestMain(m *testing.M) { harness.Main(m) }

// site is a cluster with a full mount.
type site struct {
	*testcluster.Cluster
	t *testing.T
	m *harness.Mount
}

func newSite(t *testing.T, opt testcluster.Options) site {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	c := testcluster.Start(t, opt)
	return site{c, t, c.Mount()}
}

// want fails unless err is target, which may be nil.
func (s site) want(target, err error) {
	s.t.Helper()
	if !errors.Is(err, target) {
		s.t.Fatalf("got %v, want %v", err, target)
	}
}

func (s site) dfs(code int, pattern string, args ...string) {
	s.t.Helper()
	got, out := s.Exit(append(args, "--cluster", s.Addresses())...)
	if s.t.Logf("dfs %q\n%s", args, out); got != code || !regexp.MustCompile("(?s)"+pattern).MatchString(out) {
		s.t.Errorf("exit code %d, want %d and %q", got, code, pattern)
	}
}

// limit makes a directory with a quota.
func (s site) limit(dir string, flags ...string) {
	s.t.Helper()
	s.want(nil, os.MkdirAll(s.m.Path(dir), 0o755))
	s.Do(s.t, append([]string{"quota", "set", dir}, flags...)...)
}

func write(m *harness.Mount, name string, size int) error {
	if err := os.MkdirAll(filepath.Dir(m.Path(name)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(m.Path(name), slices.Repeat([]byte{1}, size), 0o644)
}

// counted lists the quotas once none is counting.
func (s site) counted() (list []admin.Quota) {
	s.t.Helper()
	harness.Eventually(s.t, time.Minute, "the count", func() bool {
		list = testcluster.Query[[]admin.Quota](s.t, s.Cluster, "quota", "ls")
		return !slices.ContainsFunc(list, func(q admin.Quota) bool { return q.Counting })
	})
	return list
}

// exact waits until a quota's use is that of its files, which must be dense, and returns the bytes.
func (s site) exact(dir string) (bytes uint64) {
	s.t.Helper()
	inodes := map[uint64]bool{}
	s.want(nil, filepath.Walk(s.m.Path(dir), func(_ string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if ino := info.Sys().(*syscall.Stat_t).Ino; !inodes[ino] {
			if inodes[ino], bytes = true, bytes+4096; info.Mode().IsRegular() {
				bytes += uint64(info.Size()) &^ 4095
			}
		}
		return nil
	}))
	harness.Eventually(s.t, time.Minute, "the exact use of "+dir, func() bool {
		return slices.ContainsFunc(s.counted(), func(q admin.Quota) bool {
			return q.Path == dir && q.UsedBytes == bytes && q.UsedFiles == uint64(len(inodes))
		})
	})
	return bytes
}
