package pool

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"dfs/admin"
	"dfs/posixclient"
	"dfs/tests/harness"
	"dfs/tests/support/expect"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

const otherHistory = "rolled back or replaced"

var allowRoot = []string{"--allow-ids", "0"}

// clients stay connected while a test changes the store. All but the share have a new file open.
type clients struct {
	*site
	mounts []*harness.Mount
	share  *testcluster.Server
	files  []io.WriteCloser
}

func (s *site) connectClients() *clients {
	c := &clients{site: s, mounts: []*harness.Mount{s.Mount(), s.Mount("--via", s.Addresses())}}
	users := filepath.Join(s.t.TempDir(), "users")
	hash := expect.Value(bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost))
	expect.WriteFile(s.t, users, "anna:"+string(hash)+"\n")
	c.share = s.Serve(s.t, "webdav", "/", "--as-root", "--htpasswd", users, "--cluster", s.Addresses())
	library := expect.Value(posixclient.Dial(s.t.Context(), strings.Split(s.Addresses(), ","), posixclient.Options{}))
	s.t.Cleanup(func() { _ = library.Close() })
	for i, m := range c.mounts {
		c.files = append(c.files, openInShell(s.t, m.Path(fmt.Sprint("open", i))))
	}
	c.files = append(c.files, expect.Value(library.Open("/open", os.O_CREATE|os.O_RDWR, 0o644)))
	c.checkWork()
	return c
}

// shellFile is open in another process. Each fork of the test would otherwise wait for a stopped mount.
type shellFile struct {
	io.WriteCloser
	shell   *exec.Cmd
	replies *bufio.Scanner
}

func openInShell(t *testing.T, path string) *shellFile {
	const script = `exec 3<>"$0"; while read -r text; do printf %s "$text" | dd conv=fsync status=none >&3; echo $?; done`
	shell := exec.Command("sh", "-c", script, path)
	f := &shellFile{expect.Value(shell.StdinPipe()), shell, bufio.NewScanner(expect.Value(shell.StdoutPipe()))}
	must(t, shell.Start())
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func (f *shellFile) Write(text []byte) (int, error) {
	if _, err := fmt.Fprintf(f.WriteCloser, "%s\n", text); err != nil || !f.replies.Scan() || f.replies.Text() != "0" {
		return 0, syscall.EIO
	}
	return len(text), nil
}

func (f *shellFile) Close() error { return cmp.Or(f.WriteCloser.Close(), f.shell.Wait()) }

func (c *clients) askShare() error {
	reply, err := http.Get("http://anna:secret@" + c.share.Address + "/open")
	if err != nil {
		return err
	}
	defer func() { _ = reply.Body.Close() }()
	if reply.StatusCode != http.StatusOK {
		return fmt.Errorf("the share replies %s", reply.Status)
	}
	return nil
}

func (c *clients) checkWork() {
	c.t.Helper()
	for _, f := range c.files {
		_, err := io.WriteString(f, "mine")
		must(c.t, err)
	}
	must(c.t, c.askShare())
}

func (c *clients) signal(sig syscall.Signal) {
	for _, m := range c.mounts {
		m.Process().Signal(sig)
	}
	c.share.Signal(sig)
}

func (c *clients) checkEnded() {
	c.t.Helper()
	for i, f := range c.files {
		if _, err := io.WriteString(f, "WRONG"); err == nil {
			c.t.Errorf("client %d has written in another history", i)
		}
	}
	_ = c.askShare() // it ends at its next request
	logs := map[*harness.Process]string{c.share.Process: c.share.Log}
	for _, m := range c.mounts {
		logs[m.Process()] = m.Log
	}
	for p, log := range logs {
		if !p.Wait(patience) || p.ExitCode() != 1 {
			c.t.Fatalf("a client has not ended with a failure:\n%s", harness.Tail(log, 20))
		}
		expect.Contains(c.t, expect.ReadFile(c.t, log), otherHistory)
	}
	for _, f := range c.files {
		_ = f.Close() // it fails too
	}
	for _, m := range c.mounts {
		c.Run("umount", m.Dir)
	}
}

// No pool shows this rollback. The clients sleep until the store has passed their terms, indexes and inode numbers.
func TestARollbackEndsTheClients(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, Plain: true, NodeFlags: allowRoot})
	var old image
	s.reboot(func() { old = s.takeImage(s.stores()...) })
	c := s.connectClients()
	c.signal(syscall.SIGSTOP)
	s.reboot(func() { s.putBack(old) })
	for n := range 4 {
		s.reboot(func() {})
		s.write(fmt.Sprint("other", n), 100)
	}
	c.signal(syscall.SIGCONT)
	c.checkEnded()
	s.verify("after the rollback")
}

func TestTheRightStoreEndsTheClientsOfAnOldOne(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true, Plain: true, NodeFlags: allowRoot})
	var old, right image
	s.reboot(func() { old = s.takeImage(s.stores()...) })
	for n := range 3 {
		s.write(fmt.Sprint("newer", n), 100)
		s.reboot(func() {})
	}
	s.reboot(func() {
		right = s.takeImage(s.stores()...)
		s.putBack(old)
	})
	c := s.connectClients()
	s.reboot(func() { s.putBack(right) })
	c.checkEnded()
	s.verify("on the right store")
}

// The stores are swapped within the mount's lease, while a read waits for the node. Both files have the same inode number.
func TestAReadWithinTheLeaseShowsNoFileOfAnotherHistory(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true})
	var old, right image
	s.reboot(func() { old = s.takeImage(s.stores()...) })
	expect.WriteFile(t, s.mount.Path("secret"), strings.Repeat("s", 32*mib))
	for n := range 200 { // the right store must have the read's index
		must(t, saveSynced(s.mount, fmt.Sprint(n)))
	}
	s.reboot(func() {
		right = s.takeImage(s.stores()...)
		s.putBack(old)
	})
	expect.WriteFile(t, s.mount.Path("mine"), strings.Repeat("m", 16*mib))
	s.mount.Unmount()
	s.mount = s.Mount() // with nothing cached

	const script = `exec 3<"$0"; head -c 1 <&3; echo; read -r _; dd bs=4096 skip=3000 count=1 <&3 | head -c 1`
	shell := exec.Command("sh", "-c", script, s.mount.Path("mine"))
	proceed, output := expect.Value(shell.StdinPipe()), bufio.NewReader(expect.Value(shell.StdoutPipe()))
	must(t, shell.Start())
	expect.Value(output.ReadString('\n'))
	s.Nodes[0].Process().Stop()
	must(t, proceed.Close())
	s.putBack(right)
	s.Nodes[0].Start()
	if text := expect.Value(io.ReadAll(output)); len(text) > 0 {
		t.Errorf("the descriptor has read %q", text)
	}
	must(t, shell.Wait())
	if !s.mount.Process().Wait(patience) {
		t.Fatal("the mount has not ended")
	}
	s.Run("umount", s.mount.Dir)
}

func TestRestartsEndNoClient(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Plain: true, NodeFlags: allowRoot})
	c := s.connectClients()
	s.Run("node", "stepdown")
	c.checkWork()
	leader := s.WaitLeader()
	leader.Kill()
	c.checkWork()
	leader.Start()
	c.signal(syscall.SIGSTOP)
	s.reboot(func() {})
	s.reboot(func() {})
	c.signal(syscall.SIGCONT)
	c.checkWork()
}

// The image is taken while the node runs, so it has the mount's session and term.
func TestTheNextMountRescuesTheFilesOfAnotherHistory(t *testing.T) {
	tier.Long(t)
	t.Run("unnoticed", func(t *testing.T) {
		newSite(t, testcluster.Options{Nodes: 1, NoPool: true}).checkRescue(func() {}, func() {})
	})
	t.Run("marked", func(t *testing.T) {
		b := newAdopter(t)
		b.checkRescue(func() { b.writeSeries("newer", 2, mib) }, func() { b.paste(b.advice(admin.FaultOldStore), "dfs pool resume") })
	})
}

// checkRescue calls goOn after the image is taken, and accept while the next mount runs.
func (s *site) checkRescue(goOn, accept func()) {
	t, a, m := s.t, s.Nodes[0], s.Mount()
	a.Process().Signal(syscall.SIGSTOP)
	old := s.takeImage(a.Data)
	a.Process().Signal(syscall.SIGCONT)
	goOn()
	f := expect.Value(os.Create(m.Path("letter")))
	expect.Value(f.WriteString("dear"))
	must(t, f.Sync())
	a.Process().Signal(syscall.SIGSTOP)
	expect.Value(f.WriteString(" reader"))
	must(t, f.Chmod(0o600))
	a.Kill()
	s.putBack(old)
	a.Start()
	if !m.Process().Wait(patience) {
		t.Fatal("the mount has not ended")
	}
	expect.Contains(t, expect.ReadFile(t, m.Log), otherHistory, `("/letter") are saved`)
	_ = f.Close() // the mount is dead
	s.Run("umount", m.Dir)
	m.Start()
	accept()
	var copies []string
	harness.Eventually(t, patience, "the rescue", func() bool {
		copies = expect.Value(filepath.Glob(m.Path("dfs-rescued", "*", "*", "letter*")))
		return len(copies) > 0
	})
	expect.Content(t, copies[0], "dear reader")
}

func TestAnAdoptEndsTheMounts(t *testing.T) {
	tier.Long(t)
	b := newStandbyBox(t, 800, 700)
	mounts := []*harness.Mount{b.Mount(), b.Mount("--via", b.Addresses())}
	b.writeSmall("small")
	b.survivesItsSSD()
	for _, m := range mounts {
		if _, err := os.ReadFile(m.Path("small")); err == nil || !m.Process().Wait(patience) {
			t.Fatalf("the mount has not ended: %v\n%s", err, harness.Tail(m.Log, 20))
		}
		log := expect.ReadFile(t, m.Log)
		if !strings.Contains(log, otherHistory) || strings.Contains(log, "correct the list") {
			t.Errorf("the log misleads:\n%s", log)
		}
		b.Run("umount", m.Dir)
	}
}

// That adopt recovers nothing, so the cluster keeps its id.
func TestTheAdoptOfAnOldStandbyEndsTheMounts(t *testing.T) {
	tier.Long(t)
	b := newAdopter(t)
	var old image
	b.reboot(func() { old = b.takeImage(b.a.Data) })
	m := b.Mount()
	open := openInShell(t, m.Path("open"))
	expect.Value(io.WriteString(open, "mine"))
	b.writeSeries("newer", 2, mib)
	b.reboot(func() {
		must(t, os.RemoveAll(b.a.Data))
		b.dateCopies(time.Now().Add(time.Hour))
		b.placeImage(old, 0, "standby-1")
		b.adopt(true, "older than its pool disks", b.disk(0), "--accept-old-store")
		b.want = maps.Clone(old.want)
		b.removeStandbys()
	})
	b.paste(b.advice(admin.FaultOldStore), "dfs pool resume")
	b.write("other", 100)
	if _, err := io.WriteString(open, "WRONG"); err == nil || !m.Process().Wait(patience) {
		t.Fatalf("the mount has not ended: %v\n%s", err, harness.Tail(m.Log, 20))
	}
	_ = open.Close() // it fails too
	b.Run("umount", m.Dir)
	b.verify("on the old standby")
}

// checkReadOnly tries to create and to remove a file.
func (s *site) checkReadOnly(m *harness.Mount, existing string) {
	s.t.Helper()
	for _, err := range []error{os.WriteFile(m.Path("refused"), nil, 0o644), os.Remove(m.Path(existing))} {
		if pathErr, _ := err.(*os.PathError); pathErr == nil || pathErr.Err != syscall.EROFS {
			s.t.Errorf("a change on an old store: %v, want EROFS", err)
		}
	}
}

// The box has no standby, and the first write comes before anybody has asked for the status.
func TestAnOldStoreIsReadOnlyUntilItIsAccepted(t *testing.T) {
	tier.Long(t)
	b := standbyBox(newAdopter(t))
	b.writePooled("film", mib)
	var old image
	b.reboot(func() { old = b.takeImage(b.a.Data) })
	b.writeSeries("newer", 2, mib)
	b.mount.Unmount()
	b.a.Process().Stop()
	b.putBack(old)
	b.a.Start()
	b.mount = b.Mount()
	b.checkReadOnly(b.mount, "film")
	thin := b.Mount("--via", b.Addresses())
	b.checkReadOnly(thin, "film")
	harness.SameTree(t, "through a thin mount", b.want, harness.Hashes(t, thin.Dir))
	b.verify("on the old store")

	b.Refuses(t, "nothing was changed.*--accept-old-store.*erases.*standby", "pool", "resume")
	b.checkReadOnly(b.mount, "film")
	b.paste(b.advice(admin.FaultOldStore), "dfs pool resume")
	b.writeSmall("accepted")
	must(t, os.Remove(thin.Path("accepted")))
}

func TestDoctorReportsAMountThatGivesOnlyErrors(t *testing.T) {
	tier.Long(t)
	s := newSite(t, testcluster.Options{Nodes: 1, NoPool: true})
	m := s.Mount("--quorum-wait", "1s")
	s.mount.Unmount()
	s.Nodes[0].Kill()
	_, out := s.Exit("doctor")
	expect.Contains(t, out, "the mount at "+m.Dir+" does not work")
	s.Nodes[0].Start()
}
