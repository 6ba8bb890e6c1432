package away

import (
	stderrors "errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const journalPath = "journal"

// instance is a service that takes no lock. Like PostgreSQL, it remembers where its journal ends, and opens the journal
// by name.
type instance struct {
	name, path string
	rows       string // what the journal must have
}

// startInstance reads the journal, as a service does at its start.
func startInstance(t *testing.T, name string, m *harness.Mount) *instance {
	path := m.Path(journalPath)
	return &instance{name: name, path: path, rows: expect.ReadFile(t, path)}
}

func (i *instance) commit() error {
	file, err := os.OpenFile(i.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	row := fmt.Sprintf("%s at %d\n", i.name, len(i.rows))
	_, err = file.WriteAt([]byte(row), int64(len(i.rows)))
	if err = stderrors.Join(err, file.Sync(), file.Close()); err == nil {
		i.rows += row
	}
	return err
}

// startServers starts a site whose laptop stands for a server with the option end-on-fence, and a service there.
func startServers(t *testing.T, unsentDir string) (*site, *instance) {
	t.Setenv(unsent.Variable, unsentDir)
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Hosts: true, Mounts: 1})
	s := &site{Cluster: c, t: t, desktop: c.Mounts[0]}
	s.writeSynced(s.desktop, journalPath, "")
	s.laptop = c.Mount("-o", "end-on-fence", "--lease", laptopLease.String())
	old := startInstance(t, "old", s.laptop)
	must(t, old.commit())
	s.CheckNoErrorLogged()
	return s, old
}

// moveService starts an instance on the desktop, which fences the laptop.
func (s *site) moveService() *instance {
	s.t.Helper()
	successor := startInstance(s.t, "new", s.desktop)
	must(s.t, successor.commit())
	must(s.t, successor.commit())
	s.checkFenced()
	return successor
}

// checkEnded checks that the laptop's mount exits with an error and its reason, and stays dead.
func (s *site) checkEnded(inLog ...string) {
	s.t.Helper()
	s.awaitExit()
	if code := s.laptop.Process().ExitCode(); code != 1 {
		s.t.Errorf("the mount has exited with %d", code)
	}
	log := expect.ReadFile(s.t, s.laptop.Log)
	expect.Contains(s.t, log, append(inLog, "the option end-on-fence ends the mount")...)
	if strings.Contains(log, "a new session is open") {
		s.t.Errorf("the mount has opened a second session:\n%s", log)
	}
	wantDead(s.t, "a create", os.WriteFile(s.laptop.Path("below"), nil, 0o600))
}

func wantDead(t *testing.T, call string, err error) {
	t.Helper()
	if !stderrors.Is(err, syscall.ENOTCONN) {
		t.Errorf("%s on the ended mount: %v, want ENOTCONN", call, err)
	}
}

// checkHarmless lets the old instance try to commit.
func (s *site) checkHarmless(old, successor *instance) {
	s.t.Helper()
	if old.commit() == nil {
		s.t.Error("the old instance has committed")
	}
	expect.Content(s.t, s.desktop.Path(journalPath), successor.rows)
}

// TestAServiceMovesToAnotherBox has one gap that nobody uses. In a second one, the service starts on another box.
func TestAServiceMovesToAnotherBox(t *testing.T) {
	machine.Need(t, machine.Mounts)
	s, old := startServers(t, t.TempDir())
	restore := s.cutLink()
	s.awaitSession(lockstate.Absent)
	restore()
	must(t, old.commit())

	volume := t.TempDir()
	must(t, syscall.Mount(s.laptop.Dir, volume, "", syscall.MS_BIND, ""))
	t.Cleanup(func() { must(t, syscall.Unmount(volume, syscall.MNT_DETACH)) })
	descriptor := expect.Value(os.OpenFile(old.path, os.O_RDWR, 0))
	defer func() { _ = descriptor.Close() }() // it fails like every other call
	workingDir := expect.Value(os.OpenRoot(s.laptop.Dir))
	defer func() { _ = workingDir.Close() }() // the same

	restore = s.writeUnsent("letter")
	successor := s.moveService()
	restore()
	s.checkHarmless(old, successor)
	s.checkEnded(`("/letter") are saved`)

	s.Run("umount", s.laptop.Dir)
	s.checkKept("letter")
	_, err := descriptor.WriteAt([]byte("old"), 0)
	wantDead(t, "a write to a descriptor", err)
	wantDead(t, "a write below a working directory", workingDir.WriteFile(journalPath, nil, 0o600))
	wantDead(t, "a write through a bind mount", os.WriteFile(volume+"/"+journalPath, nil, 0o600))
	expect.Content(t, old.path, successor.rows)
}

func TestPausedBoxEndsItsMount(t *testing.T) {
	tier.Long(t)
	s, old := startServers(t, t.TempDir())
	wake := s.sleep()
	successor := s.moveService()
	wake()
	s.checkHarmless(old, successor)
	s.checkEnded()
}

func TestEvictionEndsTheMount(t *testing.T) {
	tier.Long(t)
	s, old := startServers(t, t.TempDir())
	s.Run("session", "evict", strconv.FormatUint(s.awaitSession(lockstate.Active), 10))
	s.checkHarmless(old, s.moveService())
	s.checkEnded()
}

// TestLapseEndsTheMount loses only a shared lock, so the waiting changes still reach their place.
func TestLapseEndsTheMount(t *testing.T) {
	tier.Long(t)
	s, _ := startServers(t, t.TempDir())
	s.writeSynced(s.desktop, "letter", "") // so that the laptop does not change the directory
	s.writeSynced(s.desktop, "settings", "first")
	expect.Content(t, s.laptop.Path("settings"), "first")
	restore := s.writeUnsent("letter")
	s.writeSynced(s.desktop, "settings", "second")
	s.awaitSession(lockstate.Absent) // and not fenced
	restore()
	s.checkEnded()
	expect.Content(t, s.desktop.Path("letter"), "unsent")
	expect.Names(t, os.Getenv(unsent.Variable))
}

func TestFenceEndsTheMountOnAFullDisk(t *testing.T) {
	tier.Long(t)
	disk := smalldisk.New(t, "64k")
	if err := os.WriteFile(disk+"/filler", make([]byte, 1<<20), 0o600); !stderrors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	s, old := startServers(t, disk)
	restore := s.writeUnsent("letter")
	successor := s.moveService()
	restore()
	s.checkHarmless(old, successor)
	s.checkEnded(`("/letter") are lost`, "no space left")
}

// TestRestartsOfNodesDoNotEndTheMount restarts the nodes in turn, as an upgrade does, and then all at once.
func TestRestartsOfNodesDoNotEndTheMount(t *testing.T) {
	tier.Long(t)
	c := testcluster.Start(t, testcluster.Options{})
	m := c.Mount("-o", "end-on-fence")
	expect.WriteFile(t, m.Path(journalPath), "")
	service := startInstance(t, "only", m)
	for _, n := range c.Nodes {
		n.Process().Stop()
		must(t, service.commit())
		n.Start()
		c.WaitReady()
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	harness.Eventually(t, patience, "the lease to expire", func() bool {
		return strings.Contains(expect.ReadFile(t, m.Log), "the lease has expired")
	})
	for _, n := range c.Nodes {
		n.Start()
	}
	must(t, service.commit())
	expect.Content(t, m.Path(journalPath), service.rows)
}

func TestThinMountRefusesEndOnFence(t *testing.T) {
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true})
	const refusal = "a thin mount cannot have the option end-on-fence, because it has no session"
	c.Refuses(t, refusal, "mount", "-o", "via,end-on-fence", t.TempDir())
	c.Refuses(t, refusal, "mount", "--end-on-fence", "--config", c.Login(t, "guest", "--role", "client"), t.TempDir())
}
