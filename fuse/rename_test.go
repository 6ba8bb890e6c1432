package fuse

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fuse/internal/dcache"
	"dfs/fuse/internal/renamerace"
	"dfs/internal/base/errors"
)

// How a mount may know that another may have renamed what its kernel has looked up.
const (
	revoked  = iota // the directory's names were dropped
	revoking        // that was done before, and it has the lock still
	lapsing         // the lease of that time is over
	lapsed          // there is none
	unseen          // not at all: this cannot be
)

// raceFS is a file system in which another mount renames "from" to "to" between the kernel's two lookups of a rename.
type raceFS struct {
	*fakeFS
	take func() // what a revoke of the directory does here
	how  int    // how it shows
	torn bool   // the other mount does so, and back, all the time
	kind uint32 // of what is under the names; 0: files

	mu     sync.Mutex
	armed  bool // the next lookup of "to" comes after it
	away   bool // what "to" was is found to be gone first
	gone   bool // it was done
	looked int
	asked  int // RENAME and other requests that change something
}

func (f *raceFS) Lookup(_ context.Context, _ *fs.Caller, _ fs.Ino, name string) (fs.Entry, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.looked++
	if f.armed && f.away && name == "to" {
		f.away = false
		return fs.Entry{}, errors.Of(errors.KindNotExist)
	}
	if f.armed && name == "to" {
		f.armed, f.gone = f.torn, true
		if f.how == revoked {
			f.take()
		}
	}
	ino := fs.Ino(1005)
	switch {
	case name == "from" && f.gone && !f.torn, name == "to" && !f.gone && !f.armed:
		return fs.Entry{}, errors.Of(errors.KindNotExist)
	case name == "to" && !f.gone, name == "other":
		ino = 1006
	}
	e := f.entry(ino)
	e.NameCacheable = !f.gone && f.how != revoking
	if f.kind != 0 {
		e.Attr.Mode = f.kind | 0o755
	}
	return e, nil
}

func (f *raceFS) LeaseLeft() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch f.how {
	case lapsing:
		return time.Nanosecond
	case lapsed:
		return 0
	}
	return time.Hour
}

func (f *raceFS) change() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked++
	return errors.Of(errors.KindNotExist)
}

func (f *raceFS) Rename(context.Context, *fs.Caller, fs.Ino, string, fs.Ino, string, uint32) error {
	return f.change()
}

func (f *raceFS) Mkdir(context.Context, *fs.Caller, fs.Ino, string, uint32) (fs.Entry, error) {
	return fs.Entry{}, f.change()
}

// set changes what happens next.
func (f *raceFS) set(gone, armed bool, how int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gone, f.armed, f.how = gone, armed, how
}

// requests is how many changed something, lookups how many names were looked up.
func (f *raceFS) requests() (changes, lookups int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.asked, f.looked
}

func mountRace(t *testing.T, torn bool) (f *raceFS, c *conn, from, to string) {
	return mountRaceWith(t, torn, Options{})
}

// classifying returns options under which classify says what a task is in.
func classifying(classify func(pid uint32, name string) renamerace.Kind) Options {
	return Options{tracker: func(l *dcache.Registry) *renamerace.Tracker { return renamerace.NewTracker(l, classify) }}
}

// onOtherThread runs f on a thread that makes no further call.
func onOtherThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with this goroutine
		done <- f()
	}()
	return <-done
}

// marksOnly is a history that shows a change by the marks alone.
type marksOnly struct{ *dcache.Registry }

func (marksOnly) LostNamesAfter(time.Time) bool { return false }

func mountRaceWith(t *testing.T, torn bool, opt Options) (f *raceFS, c *conn, from, to string) {
	f = &raceFS{fakeFS: &fakeFS{}, torn: torn}
	m := mountFakeWith(t, f, opt)
	f.take = func() { m.conn.cache.Take(1) }
	return f, m.conn, filepath.Join(m.Dir(), "from"), filepath.Join(m.Dir(), "to")
}

// TestRenameRace has a kernel rename beside another mount's rename of the same names. It looks both up, one after the other, and would ask
// nobody more when it finds one file under both: it has to look again.
func TestRenameRace(t *testing.T) {
	for _, c := range []struct {
		what  string
		flags uint
		known string // looked up before: what the kernel has an entry of; or shared: it was given none lately
		how   int    // how it shows that the old name may have changed
		blind bool   // it cannot be told that the task is in a rename
		want  error
	}{
		{"plain", 0, "", revoked, false, syscall.ENOENT},
		{"noreplace", unix.RENAME_NOREPLACE, "", revoked, false, syscall.ENOENT},
		{"plain, the old name is known", 0, "from", revoked, false, syscall.ENOENT},
		{"noreplace, the old name is known", unix.RENAME_NOREPLACE, "from", revoked, false, syscall.ENOENT},
		{"plain, the new name is known", 0, "to", revoked, false, syscall.ENOENT},
		{"noreplace, the new name is known", unix.RENAME_NOREPLACE, "to", revoked, false, syscall.ENOENT},
		{"plain, in a directory that is shared", 0, "shared", revoked, false, syscall.ENOENT},
		{"plain, a revoke is under way", 0, "", revoking, false, syscall.ENOENT},
		{"plain, the lease ends between", 0, "", lapsing, false, syscall.ENOENT},
		{"plain, the old name is known, there is no lease", 0, "from", lapsed, false, syscall.ENOENT},
		{"plain, nothing shows it", 0, "", unseen, false, nil},
		{"plain, blind", 0, "", revoked, true, syscall.ENOENT},
		{"noreplace, blind", unix.RENAME_NOREPLACE, "", revoked, true, syscall.ENOENT},
		{"plain, blind, the old name is known", 0, "from", revoked, true, syscall.ENOENT},
		{"plain, blind, in a directory that is shared", 0, "shared", revoked, true, syscall.ENOENT},
		{"plain, blind, the lease ends between", 0, "", lapsing, true, syscall.ENOENT},
	} {
		t.Run(c.what, func(t *testing.T) {
			var opt Options
			if c.blind {
				opt = classifying(func(uint32, string) renamerace.Kind { return renamerace.Unknown })
			}
			f, conn, from, to := mountRaceWith(t, false, opt)
			f.set(c.known == "to", false, revoked)
			if c.known == "shared" {
				conn.cache.SetSharedQuiet(time.Minute)
				f.take()
			} else if c.known != "" {
				must(t, onOtherThread(func() error { return unix.Lstat(filepath.Join(filepath.Dir(from), c.known), new(unix.Stat_t)) }))
			}
			f.set(false, true, c.how)
			err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, c.flags)
			if asked, _ := f.requests(); err != c.want || asked != 0 {
				t.Errorf("%v, %d RENAME requests; want %v and none", err, asked, c.want)
			}
		})
	}
}

// TestRenameLookedUpTwice: a kernel that knows the new name, but finds that it is gone, looks it up a second time in the same pass. What another
// mount does between these two is seen, too, by the mark of the old name alone.
func TestRenameLookedUpTwice(t *testing.T) {
	f, _, from, to := mountRaceWith(t, false, Options{tracker: func(l *dcache.Registry) *renamerace.Tracker {
		return renamerace.NewTracker(marksOnly{l}, renamerace.Classify)
	}})
	f.set(true, false, revoked)
	must(t, unix.Lstat(to, new(unix.Stat_t)))
	f.set(false, true, revoked)
	f.mu.Lock()
	f.away = true
	f.mu.Unlock()
	err := unix.Rename(from, to)
	if asked, _ := f.requests(); err != syscall.ENOENT || asked != 0 {
		t.Errorf("%v, %d RENAME requests; want %v and none", err, asked, syscall.ENOENT)
	}
	if f.mu.Lock(); f.away {
		t.Error("the new name was not looked up twice")
	}
	f.mu.Unlock()
}

// TestRenameTorn: where the second pass is torn as well, the file server is asked, and its answer told. What it cannot be asked is answered by the
// kernel. The program is not told ESTALE, nor in the calls that follow.
func TestRenameTorn(t *testing.T) {
	for _, c := range []struct {
		what  string
		flags uint
		kind  uint32
		asked bool
		want  error
	}{
		{"plain", 0, 0, true, syscall.ENOENT},
		{"noreplace", unix.RENAME_NOREPLACE, 0, true, syscall.ENOENT},
		{"exchange", unix.RENAME_EXCHANGE, 0, false, nil},
		{"plain, directories", 0, unix.S_IFDIR, false, nil},
		{"noreplace, directories", unix.RENAME_NOREPLACE, unix.S_IFDIR, false, syscall.EEXIST},
	} {
		t.Run(c.what, func(t *testing.T) {
			f, _, from, to := mountRace(t, true)
			f.kind = c.kind
			f.set(false, true, revoked)
			for i := range 50 {
				before, _ := f.requests()
				err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, c.flags)
				if asked, _ := f.requests(); err != c.want || (asked > before) != c.asked {
					t.Fatalf("rename %d: %v, %d RENAME requests", i, err, asked-before)
				}
				var st unix.Stat_t
				if err := unix.Lstat(to, &st); err != nil || st.Ino != 1005 {
					t.Fatalf("rename %d: what was not told of is not found afterwards: inode %d, %v", i, st.Ino, err)
				}
			}
			if _, lookups := f.requests(); lookups < 100 {
				t.Errorf("%d lookups: nothing was looked up again", lookups)
			}
		})
	}
}

// TestNoStale: the kernel does not begin mkdir, mknod, symlink, link again, so none of their lookups may be answered with ESTALE.
func TestNoStale(t *testing.T) {
	for what, call := range map[string]func(from, to string) error{
		"mkdir":   func(_, to string) error { return unix.Mkdir(to, 0o777) },
		"mknod":   func(_, to string) error { return unix.Mknod(to, unix.S_IFREG|0o666, 0) },
		"symlink": func(_, to string) error { return unix.Symlink("x", to) },
		"link":    func(from, to string) error { return unix.Link(filepath.Join(filepath.Dir(from), "other"), to) },
		"create": func(_, to string) error {
			_, err := unix.Open(to, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY, 0o666)
			return err
		},
	} {
		t.Run(what, func(t *testing.T) {
			f, _, from, to := mountRace(t, false)
			must(t, unix.Lstat(from, new(unix.Stat_t)))
			f.set(false, true, revoked)
			err := call(from, to)
			if asked, _ := f.requests(); err != syscall.EEXIST || asked != 0 {
				t.Errorf("%v, %d requests; want EEXIST and none", err, asked)
			}
		})
	}
}

func (f *raceFS) Unlink(context.Context, *fs.Caller, fs.Ino, string) error {
	f.set(true, false, revoked)
	return nil
}

// TestNoStaleAfterUnlink: a file that was linked and unlinked on this mount has not moved under a rename.
func TestNoStaleAfterUnlink(t *testing.T) {
	runtime.LockOSThread() // one task for all
	defer runtime.UnlockOSThread()
	f, _, from, to := mountRaceWith(t, false, classifying(func(uint32, string) renamerace.Kind { return renamerace.Unknown }))
	must(t, unix.Unlink(from))
	f.take()
	if err := unix.Symlink("x", to); err != syscall.EEXIST {
		t.Errorf("%v, want EEXIST", err)
	}
}

// TestRenameOf: what a task that waits for a LOOKUP of "to" is in.
func TestRenameOf(t *testing.T) {
	var got atomic.Uint32
	f, _, from, to := mountRaceWith(t, false, classifying(func(pid uint32, name string) renamerace.Kind {
		if name == "to" {
			got.Store(uint32(renamerace.Classify(pid, name)))
		}
		return renamerace.None
	}))
	at := func(flags uint) error { return unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, flags) }
	for _, c := range []struct {
		what string
		call func() error
		want renamerace.Kind
	}{
		{"rename", func() error { return unix.Rename(from, to) }, renamerace.Move},
		{"rename with a slash", func() error { return unix.Rename(from, to+"//") }, renamerace.Move},
		{"renameat2", func() error { return at(0) }, renamerace.Move},
		{"renameat2 exchange", func() error { return at(unix.RENAME_EXCHANGE) }, renamerace.Exchange},
		{"rename to the same name", func() error { return unix.Rename(to, filepath.Dir(to)+"/./to/") }, renamerace.SameNameFirst},
		{"rename through that name", func() error { return unix.Rename(from, to+"/to") }, renamerace.Unknown},
		{"stat", func() error { return unix.Lstat(to, new(unix.Stat_t)) }, renamerace.None},
		{"rename of to", func() error { return unix.Rename(to, from+"other") }, renamerace.None},
		{"mkdir", func() error { return unix.Mkdir(to, 0o777) }, renamerace.None},
	} {
		f.set(false, false, revoked)
		must(t, unix.Lstat(from, new(unix.Stat_t)))
		f.set(false, true, revoked)
		got.Store(uint32(renamerace.None))
		if _ = c.call(); renamerace.Kind(got.Load()) != c.want {
			t.Errorf("%s: %v", c.what, got.Load())
		}
	}
	if renamerace.Classify(uint32(os.Getpid()), "to") != renamerace.None {
		t.Error("this process renames nothing")
	}
	if renamerace.Classify(0, "to") != renamerace.Unknown {
		t.Error("a task in another pid namespace cannot be seen")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
