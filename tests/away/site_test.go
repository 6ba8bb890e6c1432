package away

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"dfs/internal/vocab/away"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
)

func TestMain(m *testing.M) { harness.Main(m) }

const (
	laptopLease = 3 * time.Second
	// patience bounds every wait. It is shorter than the default of --quorum-wait.
	patience = 45 * time.Second
)

var must = expect.NoError

// site is a cluster with two mounts.
type site struct {
	*testcluster.Cluster
	t               *testing.T
	laptop, desktop *harness.Mount
}

// startSite also creates the folders, in which every user may write.
func startSite(t *testing.T, folders ...string) *site {
	c := testcluster.Start(t, testcluster.Options{Hosts: true, Mounts: 1})
	s := &site{Cluster: c, t: t, desktop: c.Mounts[0]}
	for _, name := range folders {
		must(t, os.Mkdir(s.desktop.Path(name), 0o777))
		must(t, os.Chmod(s.desktop.Path(name), 0o777))
	}
	s.desktop.Sync()
	s.laptop = c.Mount("--lease", laptopLease.String())
	return s
}

// cutLink cuts the laptop off from all nodes.
func (s *site) cutLink() (restore func()) {
	for _, n := range s.Nodes {
		s.Cut(s.laptop.Host, n.Host)
	}
	s.t.Cleanup(s.Network.Heal) // or a program that waits in the mount could not be ended
	return s.Network.Heal
}

// sleep stops the laptop's mount process.
func (s *site) sleep() (wake func()) {
	s.laptop.Process().Pause(s.t)
	wake = func() { s.laptop.Process().Signal(syscall.SIGCONT) }
	s.t.Cleanup(wake)
	return wake
}

// sessions returns the sessions of the laptop's mount point.
func (s *site) sessions() []lockstate.Session {
	all := testcluster.Query[[]lockstate.Session](s.t, s.Cluster, "session", "ls")
	return slices.DeleteFunc(all, func(session lockstate.Session) bool { return session.MountPoint != s.laptop.Dir })
}

// awaitSession waits until the laptop has only one session, in that state, and returns its id.
func (s *site) awaitSession(state lockstate.State) (id uint64) {
	s.t.Helper()
	harness.Eventually(s.t, patience, "the laptop's session to be "+string(state), func() bool {
		list := s.sessions()
		if len(list) != 1 {
			return false
		}
		id = list[0].ID
		return list[0].State == state
	})
	return id
}

func (s *site) checkFenced() {
	s.t.Helper()
	if list := s.sessions(); len(list) > 0 {
		s.t.Fatalf("the rival has not ended the laptop's session: %v", list)
	}
}

// checkNothingRescued expects that the laptop has synced, so that a rescue would have begun.
func (s *site) checkNothingRescued() {
	s.t.Helper()
	if _, err := os.Stat(s.desktop.Path(away.RescueFolder)); !os.IsNotExist(err) {
		s.t.Fatalf("there is a rescue folder (error: %v)", err)
	}
}

// rescued returns the rescued copies of a user's file.
func (s *site) rescued(uid, path string) []string {
	copies, err := filepath.Glob(s.desktop.Path(away.RescueFolder, uid, "*", path))
	must(s.t, err)
	return copies
}

// writeSynced writes a file through a mount, and makes it durable.
func (s *site) writeSynced(m *harness.Mount, path, content string) {
	s.t.Helper()
	expect.WriteFile(s.t, m.Path(path), content)
	must(s.t, harness.SyncPath(m.Path(path)))
}
