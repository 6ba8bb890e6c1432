package watch

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/inotify"
	"dfs/tests/support/tier"
)

// TestReplayDisturbsNobody has the cases in which a naive replay harms another process, or loses events.
func TestReplayDisturbsNobody(t *testing.T) {
	tier.Long(t)
	p := startPair(t, harness.Options{Nodes: 1})
	t.Run("inuse", p.testNamesInUse)
	t.Run("freed", p.testNamesThatComeFree)
	t.Run("known", p.testKnownNames)
	t.Run("again", p.testCreatedAgain)
	t.Run("left", p.testEntriesThatHaveLeft)
	t.Run("replaced", p.testReplacedDirectory)
	t.Run("rotated", p.testRotation)
	t.Run("overtaken", p.testOvertakenByLocalChange)
	t.Run("reader", p.testRacingReader)
	t.Run("file", p.testWatchedFile)
	t.Run("unclosed", p.testUnclosedFile)
	t.Run("program", p.testProgramStarts)
	t.Run("moveddir", p.testMovedDirectoryIsFound)
	t.Run("tree", p.testNewTree)
	t.Run("bind", p.testReadOnlyBindMount)
	t.Run("subdir", p.testSubdirectoryMount)
	if p.warnings(t, missedWarning) > 0 {
		t.Error("the mount has warned of a loss")
	}
	p.CheckNoErrorLogged()
	t.Run("covered", p.testCoveredMount)
}

// occupy runs a script in a mount namespace of its own, and keeps its process.
func (s story) occupy(script string) (proc string) {
	proc, _ = s.occupyUntil(script)
	return proc
}

// occupyUntil is occupy with a function that ends the process.
func (s story) occupyUntil(script string) (proc string, leave func()) {
	cmd := exec.Command("unshare", "--mount", "sh", "-ec", `cd "$0"; `+script+"; echo; read line", s.here)
	in, err := cmd.StdinPipe()
	must(s.t, err)
	out, err := cmd.StdoutPipe()
	must(s.t, errors.Join(err, cmd.Start()))
	leave = sync.OnceFunc(func() { _ = errors.Join(in.Close(), cmd.Wait()) })
	s.t.Cleanup(leave)
	_, err = bufio.NewReader(out).ReadString('\n')
	must(s.t, err)
	return fmt.Sprintf("/proc/%d/", cmd.Process.Pid), leave
}

func (s story) expectLink(link, name string) {
	s.t.Helper()
	if got, err := os.Readlink(link); got != s.path(name) {
		s.t.Errorf("%s leads to %q, not to %s: %v", link, got, name, err)
	}
}

func (p pair) testNamesInUse(t *testing.T) {
	s := p.newStory(t, "")
	var proc string
	s.beforeReplay(func() {
		s.run("mkdir -p above/point cwd", ": >open")
		proc = s.occupy("mount -t tmpfs none above/point; : >above/point/kept; exec 3<open; cd cwd")
	})
	s.expect("ATTRIB above/", "ATTRIB cwd/", "ATTRIB open", "CLOSE_WRITE open")
	s.expectLink(proc+"fd/3", "open")
	s.expectLink(proc+"cwd", "cwd")
	must(t, unix.Access(proc+"root"+s.path("above/point/kept"), unix.F_OK))

	s.run("mv open open2", "mv cwd cwd2")
	s.expect("MOVED_FROM open", "MOVED_TO open2", "MOVED_FROM cwd/", "MOVED_TO cwd2/")
	s.expectLink(proc+"fd/3", "open2")
	s.expectLink(proc+"cwd", "cwd2")
}

// testNamesThatComeFree: a media server lists a directory only after its CREATE or MOVED_TO, and a file after its CLOSE_WRITE.
func (p pair) testNamesThatComeFree(t *testing.T) {
	for _, c := range []struct {
		name, change, use string
		weak, exact       []string
	}{
		{"newdir", "mkdir album", "cd album", []string{"ATTRIB album/"}, []string{"CREATE album/"}},
		{"movedin", "mv old moved", "cd moved", []string{"ATTRIB old/", "ATTRIB moved/"},
			[]string{"MOVED_FROM old/", "MOVED_TO moved/"}},
		{"newfile", ": >song", "exec 3<song", []string{"ATTRIB song", "CLOSE_WRITE song"}, []string{"CREATE song", "CLOSE_WRITE song"}},
		{"remade", "rmdir old; mkdir old", "cd old", []string{"ATTRIB old/"}, []string{"DELETE old/", "CREATE old/"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := p.newStory(t, "mkdir old")
			var leave func()
			s.beforeReplay(func() {
				s.run(c.change)
				_, leave = s.occupyUntil(c.use)
			})
			s.expect(c.weak...)
			leave()
			if got := texts(s.Until(t, c.exact[len(c.exact)-1], patience)); !slices.Equal(got, c.exact) {
				t.Errorf("events once the name is free:\n got %q\nwant %q", got, c.exact)
			}
			s.expect()
		})
	}
}

// testKnownNames: a name that a program has only looked at still gets its exact event.
func (p pair) testKnownNames(t *testing.T) {
	s := p.newStory(t, "")
	var proc string
	s.beforeReplay(func() {
		s.run("mkdir d", "mkfifo f")
		proc = s.occupy("ls -l >/dev/null; exec 3<d")
	})
	s.expect("CREATE d/", "CREATE f")
	s.expectLink(proc+"fd/3", "d")
}

func (p pair) testCreatedAgain(t *testing.T) {
	s := p.newStory(t, "")
	s.beforeReplay(func() {
		s.run("mkdir d; rmdir d; mkdir d", "echo old >f", "rm f", "echo new >f")
		s.watch("d")
	})
	s.expect("CREATE d/", "DELETE d/", "CREATE d/", "CREATE f", "DELETE f", "CREATE f", "MODIFY f", "CLOSE_WRITE f")
	must(t, os.Rename(s.path("f"), s.path("d/f"))) // the directory lives, and the mount's own change is not replayed
	s.expect("MOVED_FROM f", "MOVED_TO d/f")

	s.beforeReplay(func() {
		s.run("rm -r d; mkdir d")
		must(t, unix.Access(s.path("d"), unix.F_OK))
	})
	if got := texts(s.events()); !slices.Contains(got, "DELETE d/f") || !slices.Contains(got, "DELETE d/") {
		t.Errorf("events of a removed directory whose name is taken: %q", got)
	}
	must(t, os.Mkdir(s.path("d/e"), 0o777))
}

// testEntriesThatHaveLeft: the kernel still has an old name, which is in use. A local rename has given the file that name.
func (p pair) testEntriesThatHaveLeft(t *testing.T) {
	s := p.newStory(t, "mkdir -p d/point; : >first")
	proc := s.occupy("mount -t tmpfs none d/point; : >d/point/kept; mv first f; exec 3<f; cd d")
	s.events()
	s.beforeReplay(func() { s.run("chmod 750 d; mv d e; mv f g") })
	s.expect("ATTRIB d/", "MOVED_FROM d/", "MOVED_TO e/", "MOVED_FROM f", "MOVED_TO g")
	s.expectLink(proc+"cwd", "e")
	s.expectLink(proc+"fd/3", "g")
	must(t, unix.Access(proc+"cwd/point/kept", unix.F_OK))
}

// testReplacedDirectory: a directory has changes, and loses its name to another one before those are replayed. The watches
// on both directories still get their own events. TestEventsAsOnExt4Further found this with the seed 1798728195.
func (p pair) testReplacedDirectory(t *testing.T) {
	for _, c := range []struct {
		name, change string
		isLookedUp   bool // a program finds the new directory under the name before the replay
		want         []string
	}{
		{name: "overwritten", change: "mv -T from/new old",
			want: []string{"MOVED_TO old/", "ATTRIB old/", "MOVE_SELF from/new", "DELETE_SELF old"}},
		{name: "looked", change: "mv -T from/new old", isLookedUp: true,
			want: []string{"MOVED_TO old/", "ATTRIB old/", "DELETE_SELF old"}},
		{name: "shifted", change: "mv old older; mv from/new old",
			want: []string{"MOVED_FROM old/", "MOVED_TO older/", "MOVE_SELF old", "MOVED_TO old/", "MOVE_SELF from/new"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := p.newStory(t, "mkdir -p old from/new; : >old/f")
			s.watch("old", "from/new")
			s.beforeReplay(func() {
				s.run("mkfifo first", "rm old/f", c.change) // the replay stops at the first notice
				if c.isLookedUp {
					must(t, unix.Access(s.path("old"), unix.F_OK))
				}
			})
			s.expect(append([]string{"CREATE first", "DELETE old/f"}, c.want...)...)
		})
	}
}

// testRotation: at the time of its replay, each new name already leads to the next file.
func (p pair) testRotation(t *testing.T) {
	s := p.newStory(t, "touch log log.1 photo")
	proc := s.occupy("exec 3<log 4<photo")
	s.beforeReplay(func() { s.run("mv log.1 log.2; mv log log.1", ": >.dfs-webdav-x", "mv .dfs-webdav-x photo") })
	s.expect("MOVED_FROM log.1", "MOVED_TO log.2", "MOVED_FROM log", "MOVED_TO log.1", "CREATE photo", "CLOSE_WRITE photo")
	s.expectLink(proc+"fd/3", "log.1")
}

func (p pair) testOvertakenByLocalChange(t *testing.T) {
	s := p.newStory(t, "touch removed closed")
	s.beforeReplay(func() {
		s.run("rm removed", ": >>closed")
		s.occupy("mkfifo removed; exec 3>>closed")
	})
	s.expect("CREATE removed", "ATTRIB removed")
}

// during calls f again and again, until the result is called.
func during(t *testing.T, f func()) (stop func()) {
	var isOver atomic.Bool
	var running sync.WaitGroup
	running.Go(func() {
		for !isOver.Load() {
			f()
		}
	})
	stop = func() {
		isOver.Store(true)
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// testRacingReader: a reader never sees a staged name, and its cached "no such file" costs no event.
func (p pair) testRacingReader(t *testing.T) {
	const files = 100
	s := p.newStory(t, fmt.Sprintf("seq %d | xargs touch", files))
	var want []string
	look := func() {
		for i := 1; i <= files; i++ {
			if _, err := os.Lstat(s.path(fmt.Sprint(i))); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the removed file %d: %v", i, err)
			}
		}
	}
	s.beforeReplay(func() {
		s.run(fmt.Sprintf("seq %d | xargs rm", files))
		look()
		during(t, look)
	})
	for i := 1; i <= files; i++ {
		want = append(want, fmt.Sprint("DELETE ", i))
	}
	s.expect(want...)
}

func (p pair) testWatchedFile(t *testing.T) {
	s := p.newStory(t, "mkdir d; touch d/f d/new")
	s.watch("d/f")
	s.run("echo text >>d/f", "chmod 600 d/f", "mv d/f d/g")
	s.expect("MODIFY d/f", "CLOSE_WRITE d/f", "ATTRIB d/f", "MOVE_SELF d/f")
	s.run("mv d/new d/g")
	s.expect("ATTRIB d/f", "DELETE_SELF d/f")
}

func (p pair) testUnclosedFile(t *testing.T) {
	s := p.newStory(t, "")
	f, err := os.Create(s.there + "/f")
	must(t, err)
	must(t, writeTwice(f))
	s.expect("CREATE f", "MODIFY f")
	must(t, os.Rename(s.path("f"), s.path("g"))) // the writer does not learn of this
	s.expect("MOVED_FROM f", "MOVED_TO g")
	must(t, f.Close())
	s.Until(t, "CLOSE_WRITE g", patience)
}

// testProgramStarts: the replay of a close must not make execve fail with ETXTBSY.
func (p pair) testProgramStarts(t *testing.T) {
	s := p.newStory(t, `printf '#!/bin/true\n' >program; chmod +x program`)
	during(t, func() {
		if err := exec.Command(s.path("program")).Run(); err != nil {
			t.Error(err)
		}
	})
	s.run("for i in $(seq 50); do : >>program; chmod +x program; done")
	s.events()
}

// testMovedDirectoryIsFound: the kernel moves its entry of a directory only if it gets the old parent's lock at once.
func (p pair) testMovedDirectoryIsFound(t *testing.T) {
	const dirs = 20
	s := p.newStory(t, fmt.Sprintf("mkdir old new; cd old; seq %d | xargs mkdir", dirs))
	for i := 1; i <= dirs; i++ {
		s.watch(fmt.Sprint("old/", i))
	}
	s.watch("old")
	s.beforeReplay(func() { s.run("cd old; seq -f fifo%g 600 | xargs mkfifo; mv [0-9]* ../new") })
	for i := 1; i <= dirs; i++ {
		s.Until(t, fmt.Sprint("CREATE old/fifo", 20*i), patience)
		dir, err := os.Open(s.path(fmt.Sprint("new/", i)))
		must(t, err)
		must(t, dir.Close())
	}
	s.events()
}

func (p pair) testNewTree(t *testing.T) {
	s := p.newStory(t, "")
	s.Watcher = inotify.Recursive(t, s.here)
	s.beforeReplay(func() { s.run("for d in a b c d e; do mkdir -p $d/1/2; touch $d/1/2/f $d/1/f $d/f; done") })
	closed := slices.DeleteFunc(texts(s.events()), func(e string) bool { return !strings.HasPrefix(e, "CLOSE_WRITE") })
	if len(closed) != 15 {
		t.Errorf("a recursive watcher has learned of %d of 15 files: %q", len(closed), closed)
	}
}

func (p pair) testReadOnlyBindMount(t *testing.T) {
	s := p.newStory(t, "")
	view := t.TempDir()
	must(t, unix.Mount(s.here, view, "", unix.MS_BIND, ""))
	defer func() { must(t, unix.Unmount(view, 0)) }()
	must(t, unix.Mount("", view, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	s.Watcher, s.here = inotify.New(t), view
	s.watch(".")
	s.run("echo text >f")
	s.expect("CREATE f", "MODIFY f", "CLOSE_WRITE f")
}

func (p pair) testSubdirectoryMount(t *testing.T) {
	s := p.newStory(t, "")
	m := p.Mount("-o", "notify,subdir=/subdir")
	s.Watcher, s.here = inotify.New(t), m.Dir
	s.watch(".")
	s.run("mkdir ../beyond", "mv ../beyond in", "chmod 750 .")
	s.expect("MOVED_TO in/", "ATTRIB ./")
	must(t, unix.Access(s.path("in"), unix.F_OK))
	s.run("mv in ../beyond", "touch ../beyond/f ../f")
	s.expect("MOVED_FROM in/")
	m.Unmount()
}

// testCoveredMount: the helper must leave alone whatever it finds at the mount point instead of its mount. The root of a
// tmpfs has the same inode number.
func (p pair) testCoveredMount(t *testing.T) {
	s := p.newStory(t, "touch ../precious")
	s.watch("..") // a change in an unwatched directory is not replayed
	harness.Eventually(t, patience, "the helper to close its descriptors", func() bool {
		out, _ := exec.Command("ls", "-l", fmt.Sprintf("/proc/%d/fd", helperOf(t, p.notified))).Output()
		return !strings.Contains(string(out), " -> "+p.notified.Dir+"\n")
	})
	must(t, unix.Mount("none", p.notified.Dir, "tmpfs", 0, ""))
	defer func() { must(t, unix.Unmount(p.notified.Dir, unix.MNT_DETACH)) }()
	must(t, os.WriteFile(p.notified.Path("precious"), nil, 0o644))
	s.run("rm ../precious")
	harness.Eventually(t, patience, "a warning", func() bool {
		must(t, unix.Access(p.notified.Path("precious"), unix.F_OK))
		return p.warnings(t, "covered by another") > 0
	})
}
