package pool

import (
	"context"
	"os"
	"testing"
	"time"

	"dfs/internal/base/retry"
	"dfs/pool/report"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/testcluster"
)

const (
	mib      = 1 << 20
	patience = time.Minute
)

var must = expect.NoError

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// site is a cluster with a mount, and the hashes of the files that the test has written.
type site struct {
	*testcluster.Cluster
	t     *testing.T
	mount *harness.Mount
	want  map[string]string
}

// newSite lets the test run beside the others, which mostly wait for timers.
func newSite(t *testing.T, opt testcluster.Options) *site {
	machine.Need(t, machine.FUSE)
	t.Parallel()
	c := testcluster.Start(t, opt)
	return &site{Cluster: c, t: t, mount: c.Mount(), want: map[string]string{}}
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
	must(s.t, os.Remove(s.mount.Path(name)))
	delete(s.want, name)
}

// verify reads all files through a new mount, which has nothing cached.
func (s *site) verify(when string) {
	s.t.Helper()
	m := s.Mount()
	harness.SameTree(s.t, when, s.want, harness.Hashes(s.t, m.Dir))
	m.Unmount()
}

func (s *site) refusesDisk(pattern string, n *harness.Node, dir string) {
	s.t.Helper()
	out, err := n.TryAddDisk(dir)
	if err == nil {
		s.t.Errorf("node %s accepted %s", n.ID, dir)
	}
	expect.Match(s.t, pattern, out)
}

func (s *site) id(d *harness.Disk) string { return d.In(s.PoolStatus()).ID }

// kill ends a node, and waits until the leader has noticed.
func (s *site) kill(n *harness.Node) {
	s.t.Helper()
	n.Kill()
	s.WaitDiskState(n.Disks[0], report.Offline)
}

// reinstall wipes the system disk of a stopped node, and leaves its pool disks.
func (s *site) reinstall(n *harness.Node) {
	s.t.Helper()
	must(s.t, os.RemoveAll(n.Data))
	must(s.t, os.RemoveAll(n.Config))
}

// repeat calls round in the background until it fails or stop is called. The pause bounds the load.
func (s *site) repeat(pause time.Duration, round func(number int) error) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	result := make(chan error, 1)
	go func() {
		err := round(0)
		for number := 1; err == nil && retry.Sleep(ctx, pause) == nil; number++ {
			err = round(number)
		}
		result <- err
	}()
	return func() {
		cancel()
		must(s.t, <-result)
	}
}
