package away

import (
	"encoding/json"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/fileserver/mounting"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/logindtest"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

// startLaptop starts a site with one node and no desktop, which would share the laptop's state directory.
func startLaptop(t *testing.T, flags ...string) *site {
	t.Setenv(unsent.Variable, t.TempDir())
	s := &site{Cluster: testcluster.Start(t, testcluster.Options{Nodes: 1, NoPool: true, Hosts: true}), t: t}
	s.laptop = s.Mount(append(flags, "--lease", laptopLease.String())...)
	s.desktop = s.laptop
	return s
}

// writeUnsent cuts the link, and writes "unsent" to a file.
func (s *site) writeUnsent(name string) (restore func()) {
	s.writeSynced(s.laptop, name, "old")
	restore = s.cutLink()
	expect.WriteFile(s.t, s.laptop.Path(name), "unsent")
	return restore
}

func (s *site) awaitExit() {
	s.t.Helper()
	began := time.Now()
	if !s.laptop.Process().Wait(patience) {
		s.t.Fatal("the mount's process goes on")
	}
	s.t.Logf("the process has ended after %v", time.Since(began))
}

// checkKept mounts again. The dead process's socket may yet deliver the file to its place.
func (s *site) checkKept(name string) {
	s.t.Helper()
	s.laptop.Start()
	harness.Eventually(s.t, patience, "the rescue", func() bool { return len(unsent.List(mounting.UnsentDirs())) == 0 })
	expect.Content(s.t, append(s.rescued("0", name), s.laptop.Path(name))[0], "unsent")
}

func TestSwitchOffWithoutTheLink(t *testing.T) {
	s := startLaptop(t)
	s.CheckNoErrorLogged()
	restore := s.writeUnsent("letter")
	s.laptop.Process().Signal(syscall.SIGTERM)
	s.awaitExit()
	s.awaitSession(lockstate.Absent)
	report, _ := s.Try("doctor") // the test's machine may have other findings
	expect.Contains(t, report, `unsent changes to 1 file ("/letter")`)
	s.changeBootID()
	restore()
	s.checkKept("letter")
}

// awaitCopy waits until the mount has a provisional copy.
func (s *site) awaitCopy() {
	s.t.Helper()
	harness.Eventually(s.t, patience, "the provisional copy", func() bool {
		return strings.Contains(expect.ReadFile(s.t, s.laptop.Log), "have a provisional copy")
	})
}

func TestKillSoonAfterTheSignal(t *testing.T) {
	s := startLaptop(t)
	restore := s.writeUnsent("letter")
	s.laptop.Process().Signal(syscall.SIGTERM)
	s.awaitCopy()
	s.laptop.Kill()
	expect.Contains(t, expect.ReadFile(t, unsent.List(mounting.UnsentDirs())[0].Path), "/letter")
	restore()
	s.checkKept("letter")
}

// TestShutdownIsAnnounced kills the mount without any other signal, as the scope of GNOME Terminal does.
func TestShutdownIsAnnounced(t *testing.T) {
	tier.Long(t)
	bus := logindtest.NewBus(t)
	bus.Start()
	logind := bus.StartLogind(logindtest.Grant)
	s := startLaptop(t)
	announce := func(name string) (restore func()) {
		lock := logind.AwaitShutdownLock()
		restore = s.writeUnsent(name)
		logind.AnnounceShutdown(true)
		harness.Eventually(t, patience, "a copy", func() bool { return len(unsent.List(mounting.UnsentDirs())) > 0 })
		logind.AwaitRelease(lock)
		return restore
	}
	restore := announce("canceled")
	logind.AnnounceShutdown(false)
	restore()
	harness.Eventually(t, patience, "the copy to go", func() bool { return len(unsent.List(mounting.UnsentDirs())) == 0 })

	restore = announce("letter")
	s.laptop.Kill()
	expect.Contains(t, expect.ReadFile(t, unsent.List(mounting.UnsentDirs())[0].Path), "/letter")
	restore()
	s.checkKept("letter")
}

func TestEachEndSavesUnsentFiles(t *testing.T) {
	tier.Long(t)
	s := startLaptop(t)
	for name, end := range map[string]func(){
		"hangup": func() { s.laptop.Process().Signal(syscall.SIGHUP) },
		"abort":  func() { s.laptop.Process().Signal(syscall.SIGABRT) },
		"force":  func() { must(t, syscall.Unmount(s.laptop.Dir, syscall.MNT_FORCE)) },
		"shutdown": func() {
			must(t, mounting.SystemUnmount{Wait: time.Hour, AtShutdown: true}.Run(t.Context(), s.laptop.Dir))
			expect.Contains(t, harness.Tail(s.laptop.Log, 3), `("/shutdown") are saved`)
		},
	} {
		restore := s.writeUnsent(name)
		end()
		s.awaitExit()
		expect.Contains(t, harness.Tail(s.laptop.Log, 3), name+`") are saved`)
		restore()
		s.checkKept(name)
	}
}

func TestUnsentFilesWaitForAFullWritableMount(t *testing.T) {
	tier.Long(t)
	s := startLaptop(t)
	restore := s.writeUnsent("letter")
	s.laptop.Process().Signal(syscall.SIGTERM)
	s.awaitExit()
	for _, option := range []string{"ro", "via"} {
		m := s.Mount("-o", option)
		expect.Content(t, m.Path("letter"), "old")
		m.Unmount()
		expect.Contains(t, expect.ReadFile(t, m.Log), "this machine holds unsent files")
		expect.Contains(t, expect.ReadFile(t, unsent.List(mounting.UnsentDirs())[0].Path), "/letter")
	}
	restore()
	s.checkKept("letter")
}

func TestDiscardUnsent(t *testing.T) {
	tier.Long(t)
	s := startLaptop(t, "-o", "discard-unsent,quorum-wait=5s")
	s.writeUnsent("letter")
	s.laptop.Process().Signal(syscall.SIGTERM)
	s.awaitExit()
	expect.Contains(t, harness.Tail(s.laptop.Log, 3), `("/letter") are lost`)
	expect.Names(t, os.Getenv(unsent.Variable))
}

func TestWaitForTheLinkIsNotStuck(t *testing.T) {
	tier.Long(t)
	s := startLaptop(t, "--quorum-wait", "30m", "--stuck-after", "2s")
	restore := s.writeUnsent("letter")
	s.awaitSession(lockstate.Absent)
	ls := exec.Command("ls", s.laptop.Dir)
	must(t, ls.Start())
	s.laptop.Process().Wait(4 * time.Second) // an abort would come meanwhile
	restore()
	must(t, ls.Wait())
	expect.Content(t, s.laptop.Path("letter"), "unsent")
}

// TestEndWithNothingUnsent cuts the link when the photos are durable. The end of their grant then waits in the log.
func TestEndWithNothingUnsent(t *testing.T) {
	tier.Long(t)
	s := startSite(t, "photos")
	s.laptop = s.Mount() // the default lease outlasts an idle grant
	photos := s.newPhotos("photos/monday")
	photos.startMove()
	must(t, photos.mv.Wait())
	s.laptop.Sync()
	s.cutLink()
	s.awaitSession(lockstate.Absent)
	s.laptop.Process().Signal(syscall.SIGTERM)
	s.awaitExit()
	if log := harness.Tail(s.laptop.Log, 9); s.laptop.Process().ExitCode() != 0 || strings.Contains(log, "kernel does not") {
		t.Errorf("the mount has ended with:\n%s", log)
	}
	harness.SameTree(t, "the photos", photos.hashes, harness.Hashes(t, s.desktop.Path(photos.folder)))
}

func TestBackgroundMountOutlivesAHangupAndBoundsItsLog(t *testing.T) {
	tier.Long(t)
	c := harness.Start(t, harness.Options{Nodes: 1})
	dir, log := t.TempDir(), t.TempDir()+"/log"
	old := strings.Repeat("an old line\n", 1<<20)
	expect.WriteFile(t, log, old)
	c.Run("mount", "--log", log, c.Addresses(), dir)
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	if kept, _ := os.ReadFile(log + ".1"); string(kept) != old || len(expect.ReadFile(t, log)) >= len(old) {
		t.Error("the log was not rotated")
	}
	var sessions []lockstate.Session
	must(t, json.Unmarshal([]byte(c.Run("session", "ls", "--json", c.Addresses())), &sessions))
	own := sessions[slices.IndexFunc(sessions, func(s lockstate.Session) bool { return s.MountPoint == dir })]
	if own.PID <= 0 {
		t.Fatalf("the session has no process: %+v", own)
	}
	must(t, syscall.Kill(own.PID, syscall.SIGHUP))
	expect.WriteFile(t, dir+"/letter", "text")
	c.Run("umount", dir)
	expect.Contains(t, c.Run("read", "/letter"), "text")
}
