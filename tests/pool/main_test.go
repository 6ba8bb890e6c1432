package pool

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"dfs/internal/pool/report"
	"dfs/internal/testing/machine"
	"dfs/tests/harness"
)

const (
	mib      = 1 << 20
	patience = time.Minute
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// site is a cluster with a mount, and the hashes of the files that the test has written.
type site struct {
	*harness.Cluster
	t     *testing.T
	mount *harness.Mount
	want  map[string]string
}

// newSite lets the test run beside the others, which mostly wait for timers.
func newSite(t *testing.T, opt harness.Options) *site {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	c := harness.Start(t, opt)
	c.WaitReady()
	return &site{Cluster: c, t: t, mount: c.Mount(), want: map[string]string{}}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) write(name string, bytes int64) {
	s.t.Helper()
	s.want[name] = harness.WriteRandom(s.t, s.mount.Path(name), name, 1, bytes)
}

// writePooled returns once the file has left the store.
func (s *site) writePooled(name string, bytes int64) {
	s.t.Helper()
	before := s.PoolStatus().UsedBytes
	s.write(name, bytes)
	s.WaitPool(name+" to move", func(p report.Pool) bool { return p.UsedBytes >= before+uint64(bytes) })
}

func (s *site) remove(name string) {
	s.t.Helper()
	s.must(os.Remove(s.mount.Path(name)))
	delete(s.want, name)
}

// verify reads all files through a new mount, which has nothing cached.
func (s *site) verify(when string) {
	s.t.Helper()
	m := s.Mount()
	harness.SameTree(s.t, when, s.want, harness.Hashes(s.t, m.Dir))
	m.Unmount()
}

// says runs a command that must succeed, and print something that matches pattern.
func (s *site) says(pattern string, args ...string) {
	s.t.Helper()
	s.match(pattern, "dfs "+strings.Join(args, " ")+"\n", s.Run(args...))
}

// refuses runs a command that must fail, and print something that matches pattern.
func (s *site) refuses(pattern string, args ...string) {
	s.t.Helper()
	out, err := s.Try(args...)
	if err == nil {
		s.t.Fatalf("dfs %v succeeded:\n%s", args, out)
	}
	command, stderr, _ := strings.Cut(err.Error(), "\n")
	s.match(pattern, command+"\n", out+stderr)
}

func (s *site) refusesDisk(pattern string, n *harness.Node, dir string) {
	s.t.Helper()
	out, err := n.TryAddDisk(dir)
	if err == nil {
		s.t.Errorf("node %s accepted %s", n.ID, dir)
	}
	s.match(pattern, "", out)
}

func (s *site) match(pattern, command, out string) {
	s.t.Helper()
	if s.t.Log(command + out); !regexp.MustCompile("(?s)" + pattern).MatchString(out) {
		s.t.Errorf("the output does not match %q", pattern)
	}
}

func (s *site) waitState(d *harness.Disk, state report.DiskState) {
	s.t.Helper()
	s.WaitPool(d.Dir+" to be "+string(state), func(p report.Pool) bool { return !p.Settling && d.In(p).State == state })
}

func (s *site) id(d *harness.Disk) string { return d.In(s.PoolStatus()).ID }

// kill ends a node, and waits until the leader has noticed.
func (s *site) kill(n *harness.Node) {
	s.t.Helper()
	n.Kill()
	s.waitState(n.Disks[0], report.Offline)
}

func (s *site) waitHealed() {
	s.t.Helper()
	s.WaitPool("all copies", func(p report.Pool) bool { return !p.Settling && p.Safety.DegradedSegments == 0 })
}

// reinstall wipes the system disk of a stopped node, and leaves its pool disks.
func (s *site) reinstall(n *harness.Node) {
	s.t.Helper()
	s.must(os.RemoveAll(n.Data))
	s.must(os.RemoveAll(n.Config))
}
