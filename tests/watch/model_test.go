package watch

import (
	"cmp"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/tests/harness"
	"dfs/tests/support/inotify"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

// TestEventsAsOnExt4 runs random operations on a mount and on ext4. Another mount must have the events that ext4 has.
func TestEventsAsOnExt4(t *testing.T) { compareWithExt4(t, 60) }

func TestEventsAsOnExt4Further(t *testing.T) {
	tier.Long(t)
	compareWithExt4(t, 300)
}

func compareWithExt4(t *testing.T, bursts int) {
	machine.Need(t, machine.LoopDevices)
	p := startPair(t, harness.Options{Nodes: 1})
	local := filepath.Join(p.NewExt4Disk(64<<20).Dir, "tree")
	must(t, os.Mkdir(local, 0o777))
	m := model{t: t, random: rand.New(rand.NewPCG(tier.Seed(t), uint64(bursts))), dirs: []string{"."}, linked: map[uint64]bool{},
		dfs: p.newStory(t, ""), ext4: story{Watcher: inotify.New(t), t: t, there: local, here: local}, seen: map[string]int{}}
	m.ext4.watch(".")
	for i := 0; i < bursts && !t.Failed(); i++ {
		m.round()
	}
	t.Log("events compared:", m.seen)
	if len(m.seen) < 9 && !t.Failed() {
		tier.MissedEvent(t, "not every kind of event has occurred")
	}
	harness.SameTree(t, "the tree after the replay", describeTree(t, local, false), describeTree(t, m.dfs.here, false))
	if p.warnings(t, missedWarning) > 0 {
		t.Error("the mount has warned of a loss")
	}
	p.CheckNoErrorLogged()
	p.notified.Unmount()
	p.writer.Unmount()
	p.Check()
}

type model struct {
	t         *testing.T
	random    *rand.Rand
	dfs, ext4 story
	dirs      []string
	linked    map[uint64]bool // inodes of ext4; events may have another name of such a file
	done      []string
	seen      map[string]int
}

func (m *model) round() {
	m.done = nil
	var before map[string]string
	if isDelayed := m.random.IntN(3) == 0; isDelayed {
		m.dfs.beforeReplay(func() {
			m.burst()
			before = describeTree(m.t, m.dfs.there, true)
		})
	} else {
		m.burst()
	}
	events := m.ext4.events()
	if got, want := normalize(m.dfs.events()), normalize(events); !slices.Equal(got, want) {
		m.t.Errorf("after %q\n dfs: %q\next4: %q", m.done, got, want)
	}
	for _, e := range events {
		m.seen[e.Kind]++
	}
	if before != nil { // this also makes the kernel know the files, which changes how they are replayed
		harness.SameTree(m.t, "the tree after the replay", before, describeTree(m.t, m.dfs.here, true))
	}
	m.dirs = nil
	must(m.t, fs.WalkDir(os.DirFS(m.ext4.here), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			m.dirs = append(m.dirs, name)
		}
		return err
	}))
	m.dfs.watch(m.dirs...)
	m.ext4.watch(m.dirs...)
}

// operation gets two paths.
type operation struct {
	name    string
	inPlace bool // it changes the file behind the first name
	run     func(a, b string) error
}

func writeWith(flags int, change func(*os.File) error) func(string, string) error {
	return func(a, _ string) error {
		f, err := os.OpenFile(a, os.O_WRONLY|flags, 0o644)
		if err != nil {
			return err
		}
		return cmp.Or(change(f), f.Close())
	}
}

func writeTwice(f *os.File) error {
	_, first := f.WriteString(filepath.Base(f.Name()))
	_, second := f.Write(make([]byte, 5000))
	return cmp.Or(first, second)
}

var fileOperations = []operation{
	{"overwrite", true, writeWith(os.O_CREATE|os.O_TRUNC, writeTwice)},
	{"append", true, writeWith(os.O_CREATE|os.O_APPEND, writeTwice)},
	{"open", true, writeWith(os.O_CREATE, func(*os.File) error { return nil })},
	{"fallocate", true, writeWith(0, func(f *os.File) error { return unix.Fallocate(int(f.Fd()), 0, 0, 9000) })},
	{"truncate", true, func(a, _ string) error { return os.Truncate(a, 3) }},
	{"chmod", true, func(a, _ string) error { return os.Chmod(a, 0o750) }},
	{"chown", true, func(a, _ string) error { return os.Lchown(a, 7, 8) }},
	{"times", true, func(a, _ string) error { return os.Chtimes(a, time.Unix(1, 0), time.Unix(2, 0)) }},
	{"mtime", true, func(a, _ string) error { return os.Chtimes(a, time.Time{}, time.Unix(3, 0)) }},
	{"setxattr", true, func(a, _ string) error { return unix.Setxattr(a, "user.x", []byte("y"), 0) }},
	{"symlink", false, func(a, _ string) error { return os.Symlink("no/where", a) }},
	{"link", false, os.Link},
	{"unlink", false, func(a, _ string) error { return unix.Unlink(a) }},
	{"rename", false, unix.Rename},
	{"rename", false, unix.Rename},
	{"exchange", false, func(a, b string) error { return unix.Renameat2(0, a, 0, b, unix.RENAME_EXCHANGE) }},
}

var dirOperations = []operation{
	{"mkdir", false, func(a, _ string) error { return os.Mkdir(a, 0o755) }},
	{"mkdir", false, func(a, _ string) error { return os.Mkdir(a, 0o700) }},
	{"chmod", false, func(a, _ string) error { return os.Chmod(a, 0o750) }},
	{"rename", false, unix.Rename},
	{"rename", false, unix.Rename},
	{"rm -r", false, func(a, _ string) error { return removeInOrder(a) }},
}

func removeInOrder(name string) error {
	entries, _ := os.ReadDir(name) // a file has none
	for _, e := range entries {
		if err := removeInOrder(filepath.Join(name, e.Name())); err != nil {
			return err
		}
	}
	return os.Remove(name)
}

// burst ends with its one change to a directory, after which the watches are renewed.
func (m *model) burst() {
	for range m.random.IntN(16) {
		m.apply(fileOperations, "a", "b", "c\n\xff")
	}
	m.apply(dirOperations, "x", "y")
}

func (m *model) apply(operations []operation, names ...string) {
	pick := func() string {
		return filepath.Join(m.dirs[m.random.IntN(len(m.dirs))], names[m.random.IntN(len(names))])
	}
	op, a, b := operations[m.random.IntN(len(operations))], pick(), pick()
	var st unix.Stat_t
	if unix.Lstat(m.ext4.path(a), &st) == nil && op.inPlace && m.linked[st.Ino] {
		return
	}
	want := op.run(m.ext4.path(a), m.ext4.path(b))
	got := op.run(filepath.Join(m.dfs.there, a), filepath.Join(m.dfs.there, b))
	if (got == nil) != (want == nil) {
		m.t.Fatalf("%s %q %q: %v, but on ext4 %v", op.name, a, b, got, want)
	}
	must(m.t, syscall.Statfs(m.dfs.there, new(syscall.Statfs_t))) // see story.run
	if want != nil {
		return
	}
	m.done = append(m.done, op.name+" "+a+" "+b)
	if op.name == "link" {
		m.linked[st.Ino] = true
	} else if st.Ino == 0 && unix.Lstat(m.ext4.path(a), &st) == nil {
		delete(m.linked, st.Ino) // ext4 has used the number again
	}
}

// normalize removes a documented difference: events about a file may be missing if its name leads to another file by
// the time of the replay.
func normalize(events []inotify.Event) []string {
	var kept []inotify.Event
	for i, e := range events {
		isInPlace := e.Kind == "MODIFY" || e.Kind == "ATTRIB" || e.Kind == "CLOSE_WRITE"
		isReplaced := slices.ContainsFunc(events[i:], func(later inotify.Event) bool {
			return later.Path == e.Path && (later.Kind == "CREATE" || later.Kind == "MOVED_TO")
		})
		if e.Kind == "MOVED_TO" && (i == 0 || events[i-1].Cookie != e.Cookie) {
			e.Kind = "unpaired MOVED_TO"
		}
		if !isInPlace || !isReplaced {
			kept = append(kept, e)
		}
	}
	return texts(kept)
}

// describeTree describes all below root. With exact it adds what only the same file system can have in common.
func describeTree(t *testing.T, root string, exact bool) map[string]string {
	tree := map[string]string{}
	must(t, filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		var st unix.Stat_t
		if err := cmp.Or(err, unix.Lstat(name, &st)); err != nil || name == root {
			return err
		}
		var hash string
		if d.Type().IsRegular() {
			hash, err = harness.HashFile(name)
		}
		attrBytes, _ := unix.Llistxattr(name, nil)
		text := fmt.Sprint(st.Mode, st.Uid, st.Gid, st.Nlink, attrBytes, " ", hash)
		if exact {
			text += fmt.Sprint(" ", st.Ino, st.Mtim, st.Ctim)
		}
		tree[strings.TrimPrefix(name, root)] = text
		return err
	}))
	return tree
}
