package watch

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/inotify"
	"dfs/tests/support/machine"
)

// pair is a mount that writes, and one with the option notify.
type pair struct {
	*harness.Cluster
	writer, notified *harness.Mount
}

func startPair(t *testing.T, opt harness.Options) pair {
	machine.Need(t, machine.FUSE)
	must(t, maskProtectedProcesses())
	c := harness.Start(t, opt)
	c.WaitReady()
	return pair{c, c.Mount(), c.Mount("-o", "notify")}
}

// maskProtectedProcesses shows no threads for a process that even root may not inspect, such as the init of a sandbox. It
// watches no mount of these tests, but a mount cannot know that, and would count every directory as watched. The masks
// exist only in the tests' mount namespace.
func maskProtectedProcesses() error {
	processes, err := filepath.Glob("/proc/[0-9]*")
	for _, dir := range processes {
		_, refusal := os.Readlink(dir + "/cwd")
		threads, _ := os.ReadDir(dir + "/task") // none once it is masked
		if os.IsPermission(refusal) && len(threads) > 0 {
			err = errors.Join(err, syscall.Mount("none", dir+"/task", "tmpfs", syscall.MS_RDONLY, ""))
		}
	}
	return err
}

// missedWarning is in the log of a mount that has lost events.
const missedWarning = "inotify has missed changes"

func (p pair) warnings(t *testing.T, text string) int {
	log, err := os.ReadFile(p.notified.Log)
	must(t, err)
	return strings.Count(string(log), text)
}

// helperOf returns the pid of a mount's helper.
func helperOf(t *testing.T, m *harness.Mount) (pid int) {
	harness.Eventually(t, patience, "the helper", func() bool {
		pid = findHelper(m)
		return pid != 0
	})
	return pid
}

// findHelper returns 0 if the mount has no helper now.
func findHelper(m *harness.Mount) (pid int) {
	processes, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, name := range processes {
		if line, _ := os.ReadFile(name); string(line) == "dfs\x00mount-notify\x00"+m.Dir+"\x00" {
			pid, _ = strconv.Atoi(filepath.Base(filepath.Dir(name)))
		}
	}
	return pid
}

// story is a directory that one side changes and the other watches.
type story struct {
	*inotify.Watcher
	t           *testing.T
	mount       *harness.Mount
	there, here string
}

// newStory makes a directory with a script, and watches it once all of that is replayed.
func (p pair) newStory(t *testing.T, script string) story {
	name := filepath.Base(t.Name())
	root := story{inotify.New(t), t, p.notified, p.writer.Dir, p.notified.Dir}
	must(t, root.Add(root.here, "."))
	root.run(fmt.Sprintf("mkdir %s; cd %[1]s; %s", name, script))
	root.events()
	root.Close()
	s := story{inotify.New(t), t, p.notified, p.writer.Path(name), p.notified.Path(name)}
	s.watch(".")
	return s
}

func (s story) path(name string) string { return filepath.Join(s.here, name) }

func (s story) watch(names ...string) {
	for _, name := range names {
		must(s.t, s.Add(s.path(name), name))
	}
}

// run runs commands on the writer's side. The kernel reports a close late, but statfs waits for that.
func (s story) run(commands ...string) {
	s.t.Helper()
	for _, command := range commands {
		if out, err := exec.Command("sh", "-ec", `cd "$0"; `+command, s.there).CombinedOutput(); err != nil {
			s.t.Fatalf("%s: %v: %s", command, err, out)
		}
		must(s.t, syscall.Statfs(s.there, new(syscall.Statfs_t)))
	}
}

// beforeReplay runs f while nothing is replayed.
func (s story) beforeReplay(f func()) {
	pid := helperOf(s.t, s.mount)
	must(s.t, syscall.Kill(pid, syscall.SIGSTOP))
	defer func() { _ = syscall.Kill(pid, syscall.SIGCONT) }() // after a long f, the mount has replaced the helper
	f()
}

// events returns the events of all changes so far.
func (s story) events() []inotify.Event {
	s.t.Helper()
	marker := filepath.Join(s.there, "marker")
	must(s.t, os.Symlink("nothing", marker))
	must(s.t, os.Remove(marker))
	return slices.DeleteFunc(s.Until(s.t, "DELETE marker", patience), func(e inotify.Event) bool { return e.Path == "marker" })
}

// texts merges equal events, as inotify may.
func texts(events []inotify.Event) (list []string) {
	for _, e := range events {
		list = append(list, e.String())
	}
	return slices.Compact(list)
}

func (s story) expect(want ...string) {
	s.t.Helper()
	if got := texts(s.events()); !slices.Equal(got, want) {
		s.t.Errorf("events:\n got %q\nwant %q", got, want)
	}
}
