package quota

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
)

func TestQuotas(t *testing.T) {
	s := newSite(t, testcluster.Options{Copies: 2})
	mounts := []*harness.Mount{s.m, s.Mount(), s.Mount(), s.Mount("-o", "via")}
	run := func(name string, f func(site)) { t.Run(name, func(t *testing.T) { f(site{s.Cluster, t, s.m}) }) }
	run("refusals", site.refusals)
	run("four mounts fill one quota", func(s site) { s.fill(mounts) })
	run("recall and statfs", func(s site) { s.recall(mounts[1], mounts[3]) })
	run("nesting", site.nesting)
	run("stranded charge", site.strandedCharge)
	run("depth", site.depth)
	s.Check()
}

func (s site) refusals() {
	s.want(nil, write(s.m, "file", 0))
	s.dfs(1, "no directory", "quota", "set", "/missing", "--size", "1G")
	s.dfs(1, "not a directory", "quota", "set", "/file", "--size", "1G")
	s.dfs(1, "limit nothing", "quota", "set", "/", "--size", "none")
	s.dfs(1, "at most", "quota", "set", "/", "--size", "2000P")
	s.dfs(1, "no quota", "quota", "rm", "/")
	s.dfs(2, "4K or more", "quota", "set", "/", "--size", "500")
	s.dfs(2, "from 1 on", "quota", "set", "/", "--files", "0")
	s.dfs(2, "nothing to set", "quota", "set", "/")
	s.dfs(2, "from the root", "quota", "set", ".", "--size", "1G")
	s.dfs(0, "active features: catalog, snapshots, pool, revival\n", "upgrade", "status")
}

func (s site) fill(mounts []*harness.Mount) {
	const limit, step = 48 * mib, 128 << 10
	s.limit("/fill", "--size", fmt.Sprint(limit))
	var written atomic.Int64
	var writers sync.WaitGroup
	for i, m := range mounts {
		f, err := os.Create(m.Path("fill", fmt.Sprint(i)))
		s.want(nil, err)
		writers.Go(func() {
			defer f.Close()
			for data := slices.Repeat([]byte{1}, step); written.Load() <= limit; {
				n, err := syscall.Write(int(f.Fd()), data)
				if left := limit - written.Add(int64(max(0, n))); err != nil && err != syscall.EINTR {
					if err != syscall.EDQUOT || left >= mib {
						s.t.Errorf("mount %d: %v with %d bytes left", i, err, left)
					}
					return
				}
			}
		})
	}
	writers.Wait()
	s.WaitIdle()
	if used := s.exact("/fill"); used > limit || s.PoolStatus().UsedBytes == 0 {
		s.t.Errorf("%d bytes are used of %d, or none is in the pool", used, limit)
	}
	s.dfs(0, "a quota is full.* in /fill.*dfs quota set --size 96M /fill", "status")
	s.dfs(0, "96", "quota", "set", "--size", "96M", "/fill")
	s.want(nil, write(s.m, "fill/more", mib))
}

func (s site) recall(other, thin *harness.Mount) {
	s.limit("/r", "--size", "100G", "--files", "4")
	s.want(nil, write(other, "r/a", 8192))
	f, err := os.Create(s.m.Path("r/b"))
	s.want(nil, err)
	s.limit("/r", "--size", "4M")
	s.want(syscall.EDQUOT, syscall.Fallocate(int(f.Fd()), 0, 0, 100*mib))
	s.want(nil, f.Close())
	s.want(syscall.EDQUOT, write(other, "r/a", 5*mib)) // its old allowance is gone
	s.want(nil, write(other, "r/a", 8192))
	s.want(nil, write(thin, "r/b", 4*mib-6*4096)) // needs the allowance of the idle mount
	s.want(nil, os.Truncate(other.Path("r/b"), 0))
	s.want(nil, write(s.m, "r/c", 3*mib))
	s.want(syscall.EDQUOT, os.Mkdir(thin.Path("r/d"), 0o755))
	used := s.exact("/r")
	var st syscall.Statfs_t
	for _, path := range []string{s.m.Path("r"), other.Path("r/c"), thin.Path("r"), thin.Path("r/c")} {
		s.want(nil, syscall.Statfs(path, &st))
		if st.Blocks*4096 != 4*mib || st.Bavail*4096 != 4*mib-used || st.Files != 4 || st.Ffree != 0 {
			s.t.Errorf("statfs of %s: %+v", path, st)
		}
	}
	if s.want(nil, syscall.Statfs(thin.Dir, &st)); st.Blocks*4096 <= 96*mib {
		s.t.Errorf("statfs outside: %+v", st)
	}
}

func (s site) nesting() {
	p := s.m.Path
	for name, size := range map[string]int{"n/in/d/a": 8192, "n/d/big": 3 * mib, "n/linked": 0, "outside": 2 * mib} {
		s.want(nil, write(s.m, name, size))
	}
	s.want(nil, os.Link(p("n/linked"), p("n/d/linked")))
	s.limit("/n/in", "--size", "1G")
	s.limit("/n", "--size", "4M")
	s.exact("/n")
	s.want(syscall.EXDEV, os.Rename(p("n/d"), p("n/in/e")))
	s.want(syscall.EXDEV, os.Rename(p("n/linked"), p("linked")))
	s.want(syscall.EXDEV, os.Link(p("outside"), p("n/second")))
	s.want(syscall.EDQUOT, os.Rename(p("outside"), p("n/in/x")))
	s.want(nil, os.Rename(p("n/d/big"), p("n/in/big"))) // needs no room in /n
	s.want(nil, unix.Renameat2(0, p("n/in/d/a"), 0, p("file"), unix.RENAME_EXCHANGE))
	s.want(syscall.EDQUOT, write(s.m, "n/in/more", 2*mib))
	s.want(nil, os.Rename(p("n/in"), p("n/d/moved")))
	s.exact("/n/d/moved")
	s.dfs(0, "removed", "quota", "rm", "/n/d/moved")
	s.want(nil, os.Rename(p("n/d/moved/d"), p("n/e")))
	s.exact("/n")
	s.want(nil, os.RemoveAll(p("n")))
	if list := s.Do(s.t, "quota", "ls"); strings.Contains(list, "/n") || strings.Contains(list, "inode") {
		s.t.Errorf("the quota has outlived its directory:\n%s", list)
	}
}

func (s site) depth() {
	s.want(nil, os.MkdirAll(s.m.Path(strings.Repeat("/d", 9)), 0o755))
	for depth := 1; depth <= 8; depth++ {
		s.limit(strings.Repeat("/d", depth), "--files", "100")
	}
	s.dfs(1, "at most 8 deep", "quota", "set", strings.Repeat("/d", 9), "--files", "100")
	s.dfs(1, "at most 8 deep", "quota", "set", "/", "--files", "100")
	s.exact("/d")
}
