package watch

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/admin"
	"dfs/tests/harness"
	"dfs/tests/support/inotify"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

const (
	// slowChanges are made changePause apart. That is no burst, so a replay would follow each.
	slowChanges = 200
	changePause = 5 * time.Millisecond
	// extraRevokesMax is how many more revokes a writer may have beside a mount with notify.
	extraRevokesMax = 10
)

// TestOnlyWatchedDirectoriesCost compares a mount with notify and a plain one. Each lists a directory in which a third works.
func TestOnlyWatchedDirectoriesCost(t *testing.T) {
	tier.Long(t)
	machine.Need(t, machine.Program("sqlite3"), outsideContainers)
	p := startPair(t, harness.Options{Nodes: 1})
	plain := p.Mount()
	for name, work := range map[string]func(*testing.T, string){"creates": createSlowly, "commits": commitSlowly} {
		without := p.revokesAfterListing(t, plain, name+"-plain", work)
		with := p.revokesAfterListing(t, p.notified, name, work)
		t.Logf("revokes for %d %s: %d without notify, %d with it", slowChanges, name, without, with)
		if with > without+extraRevokesMax {
			t.Errorf("%s in a directory that nobody watches have %d more revokes with notify", name, with-without)
		}
	}
	t.Run("stopped", p.testStoppedMountDelaysNobody)
	t.Run("later", p.testLaterWatches)
	t.Run("removed", p.testRemovedWatch)
	t.Run("blind", p.testWatcherThatProcHides)
	p.CheckNoErrorLogged()
}

func outsideContainers() error {
	if namespace, _ := os.Readlink("/proc/self/ns/pid"); namespace != "pid:[4026531836]" { // PROC_PID_INIT_INO
		return errors.New("a mount sees all watches only in the first pid namespace")
	}
	return nil
}

func createSlowly(t *testing.T, dir string) {
	for i := range slowChanges {
		must(t, os.WriteFile(fmt.Sprint(dir, "/", i), nil, 0o644))
		time.Sleep(changePause)
	}
}

func commitSlowly(t *testing.T, dir string) {
	cmd := exec.Command("sqlite3", "-bail", dir+"/db")
	cmd.Stdin = strings.NewReader("create table t(a);\n" + strings.Repeat("insert into t values(1);\n", slowChanges))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("sqlite3: %v: %s", err, out)
	}
}

// revokesAfterListing counts the revokes during work in a new directory, which reader has listed.
func (p pair) revokesAfterListing(t *testing.T, reader *harness.Mount, name string, work func(*testing.T, string)) int {
	must(t, os.Mkdir(p.writer.Path(name), 0o777))
	_, err := os.ReadDir(reader.Path(name))
	must(t, err)
	return p.revokesDuring(t, func() { work(t, p.writer.Path(name)) })
}

// revokesDuring compares each inode's revokes of the last minute. So older ones that expire meanwhile hide no new ones.
func (p pair) revokesDuring(t *testing.T, f func()) (sum int) {
	byInode := func() map[uint64]int {
		var locks admin.Locks
		must(t, json.Unmarshal([]byte(p.Run("lock", "ls", "--json", p.Addresses())), &locks))
		revokes := map[uint64]int{}
		for _, file := range locks.Contended {
			revokes[file.Inode] = int(file.Revokes)
		}
		return revokes
	}
	before := byInode()
	f()
	for inode, revokes := range byInode() {
		sum += max(0, revokes-before[inode])
	}
	return sum
}

// testStoppedMountDelaysNobody: a create that needs a lock of the stopped mount would wait until its lease has run out.
func (p pair) testStoppedMountDelaysNobody(t *testing.T) {
	const lease = 10 * time.Second
	watcher := inotify.New(t)
	must(t, os.Mkdir(p.writer.Path("watched"), 0o777))
	must(t, watcher.Add(p.notified.Path("watched"), "."))
	must(t, os.Mkdir(p.writer.Path("creates/before"), 0o777))
	must(t, os.Mkdir(p.writer.Path("watched/marker"), 0o777))
	watcher.Until(t, "CREATE marker/", patience)

	pid := p.notified.Process().PID()
	must(t, syscall.Kill(pid, syscall.SIGSTOP))
	defer func() { must(t, syscall.Kill(pid, syscall.SIGCONT)) }()
	began := time.Now()
	must(t, os.WriteFile(p.writer.Path("creates/next"), nil, 0o644))
	took := time.Since(began)
	t.Log("the create took", took)
	if took > lease/2 {
		t.Error("the create has waited for the stopped mount")
	}
}

// testLaterWatches: the mount has just found each directory and file unwatched. The very next change has its event.
func (p pair) testLaterWatches(t *testing.T) {
	const rounds = 10
	s := p.newStory(t, fmt.Sprintf("for i in $(seq %d); do mkdir d$i e$i; : >e$i/f; done", rounds))
	for i := 1; i <= rounds; i++ {
		dir, file := fmt.Sprint("d", i), fmt.Sprint("e", i, "/f")
		for _, name := range []string{dir, file} {
			_, err := os.Stat(s.path(name))
			must(t, err)
		}
		s.run("mkfifo "+dir+"/early", "chmod 600 "+file)
		s.expect()
		s.watch(dir, file)
		must(t, syscall.Mkfifo(s.there+"/"+dir+"/late", 0o644))
		must(t, os.Chmod(s.there+"/"+file, 0o644))
		s.expect("CREATE "+dir+"/late", "ATTRIB "+file)
	}
}

func (p pair) testRemovedWatch(t *testing.T) {
	s := p.newStory(t, "")
	s.run("mkfifo watched")
	s.expect("CREATE watched")
	s.Close()
	harness.Eventually(t, patience, "the end of the cost", func() bool {
		return p.revokesDuring(t, func() { createSlowly(t, s.there) }) <= extraRevokesMax
	})
}

// testWatcherThatProcHides: a mount in a pid namespace of its own, as in a container, serves a watcher outside.
func (p pair) testWatcherThatProcHides(t *testing.T) {
	dir := t.TempDir()
	process := harness.StartProcess(t, dir+".log", "unshare", "--pid", "--kill-child", "--mount-proc",
		"sh", "-c", `"$@"; exit`, "sh", harness.Binary(t), "mount", "--foreground", "-o", "notify", p.Addresses(), dir)
	defer process.Kill()
	watcher := inotify.New(t)
	defer watcher.Close()
	harness.Eventually(t, patience, "the mount", func() bool {
		return watcher.Add(fmt.Sprintf("/proc/%d/root%s/watched", process.PID(), dir), ".") == nil
	})
	must(t, os.Mkdir(p.writer.Path("watched/seen"), 0o777))
	watcher.Until(t, "CREATE seen/", patience)
}
