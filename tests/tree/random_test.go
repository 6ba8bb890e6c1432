package tree

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/fs/filerpc"
	dfserrors "dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

var requestCount = flag.Int("requests", 3000, "the number of calls that TestRandomRequests compares")

// user is a caller with its connection to the file service.
type user struct {
	*fs.Caller
	files *filerpc.Remote
}

// twin is one file in dfs and in the local file system.
type twin struct {
	fs.Attr
	fd int // O_PATH
}

// comparison makes each call twice: as a request to the file service, and as a system call below the directory local.
type comparison struct {
	t     *testing.T
	ctx   context.Context
	rnd   *rand.Rand
	local string

	user                       // of the current call
	fds      []int             // of the current call
	trace    []string          // the current call's steps
	outcomes map[string][2]int // how often each kind of step succeeded and failed
}

func pick[T any](rnd *rand.Rand, choices ...T) T { return choices[rnd.IntN(len(choices))] }

func (p private) target(machine string) *config.Target {
	target, err := config.Resolve(machine, nil)
	must(p.t, err)
	return target
}

func (p private) remote(machine string) *filerpc.Remote {
	target := p.target(machine)
	r, err := filerpc.Dial(p.t.Context(), target.Addrs, time.Minute, target.Dial, fileconn.Unrestricted())
	must(p.t, err)
	p.t.Cleanup(func() { must(p.t, r.Close(context.Background())) })
	return r
}

// TestRandomRequests takes the kernel as the model of the file service. Then it sends requests that no kernel would.
func TestRandomRequests(t *testing.T) {
	tier.Long(t)
	defer unix.Umask(unix.Umask(0o002))
	p := startPrivate(t)
	client := p.Login(t, "client", "--role", "client", "--uid", "1002", "--gid", "101")
	trusted := p.remote(p.node)
	users := []user{
		{&fs.Caller{Umask: 0o002}, trusted},
		{&fs.Caller{Umask: 0o002, UID: 1000, GID: 100}, trusted},
		{&fs.Caller{Umask: 0o002, UID: 1001, GID: 101, Groups: []uint32{100}}, trusted},
		{&fs.Caller{Umask: 0o002, UID: 1002, GID: 101}, p.remote(client)},
	}
	c := &comparison{t: t, ctx: t.Context(), rnd: rand.New(rand.NewPCG(tier.Seed(t), 0)), local: t.TempDir(),
		outcomes: map[string][2]int{}}
	c.run(users[0], func(c *comparison) { c.setMode(c.root(), 0o777) })
	for range *requestCount {
		c.run(pick(c.rnd, users...), pick(c.rnd, randomCalls...))
	}
	t.Logf("successes and failures: %v", c.outcomes)
	harness.SameTree(t, "the extracted backup", describeTree(t, c.local), describeTree(t, p.checkAndExtract("first")))

	for _, machine := range []string{p.node, client} {
		sendArbitraryRequests(t, c.rnd, p.target(machine))
	}
	p.checkAndExtract("second")
	for name, n := range c.outcomes {
		if n[0] == 0 {
			tier.MissedEvent(t, "%s never succeeded", name)
		}
	}
}

func (p private) checkAndExtract(name string) string {
	backup, extracted := filepath.Join(p.Dir, "backup"), filepath.Join(p.Dir, name)
	p.Do(p.t, "fsck")
	p.Do(p.t, "backup", backup)
	p.Do(p.t, "backup", "extract", backup, "/", extracted)
	return extracted
}

func (c *comparison) run(u user, call func(*comparison)) {
	c.user, c.fds, c.trace = u, nil, nil
	call(c)
	for _, fd := range c.fds {
		must(c.t, unix.Close(fd))
	}
}

func (c *comparison) equal(got, want string) {
	c.t.Helper()
	if got != want {
		c.t.Fatalf("uid %d:\n%s\ndfs:    %s\nkernel: %s", c.UID, strings.Join(c.trace, "\n"), got, want)
	}
}

// same compares the outcome of a request with that of a system call, and reports whether both succeeded.
func (c *comparison) same(step string, remote error, local func() error) bool {
	c.t.Helper()
	c.trace = append(c.trace, step)
	var got, want unix.Errno
	if remote != nil {
		got = dfserrors.Errno(remote)
	}
	if err := as(c.Caller, local); err != nil && !errors.As(err, &want) {
		c.t.Fatal(err)
	}
	name, _, _ := strings.Cut(step, " ")
	// A rename or a link often has several faults, and POSIX does not say which one is reported.
	if got == 0 || want == 0 || name != "rename" && name != "link" {
		c.equal(got.Error(), want.Error())
	}
	n := c.outcomes[name]
	n[min(got, 1)]++
	c.outcomes[name] = n
	return got == 0
}

func (c *comparison) root() twin {
	fd, err := unix.Open(c.local, unix.O_PATH|unix.O_CLOEXEC, 0)
	must(c.t, err)
	c.fds = append(c.fds, fd)
	return twin{fs.Attr{Ino: fs.RootIno, Mode: unix.S_IFDIR}, fd}
}

func (c *comparison) lookup(dir twin, name string) (f twin, ok bool) {
	e, err := c.files.Lookup(c.ctx, c.Caller, dir.Ino, name)
	f.Attr = e.Attr
	ok = c.same("lookup "+name+": "+describeAttr(f.Attr), err, func() (err error) {
		f.fd, err = unix.Openat(dir.fd, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		return err
	})
	if ok {
		c.fds = append(c.fds, f.fd)
		c.sameAttr(f)
	}
	return f, ok
}

func (c *comparison) sameAttr(f twin) {
	e, err := c.files.GetAttr(c.ctx, c.Caller, f.Ino)
	must(c.t, err)
	var st unix.Stat_t
	must(c.t, unix.Fstat(f.fd, &st))
	c.equal(describeAttr(e.Attr), describeStat(&st))
}

func describeStat(st *unix.Stat_t) string {
	return describeAttr(fs.Attr{Mode: st.Mode, UID: st.Uid, GID: st.Gid, Nlink: uint32(st.Nlink), Size: uint64(st.Size),
		Rdev: uint32(st.Rdev)})
}

func describeAttr(a fs.Attr) string {
	if a.Mode&unix.S_IFMT == unix.S_IFDIR {
		a.Size, a.Nlink = 0, 0 // each file system has its own
	}
	return fmt.Sprintf("mode %o, owner %d:%d, %d links, %d bytes, device %d", a.Mode, a.UID, a.GID, a.Nlink, a.Size, a.Rdev)
}

// describeTree returns the content, attributes and extended attributes of each path below root. It omits the extended
// attributes of special files, which dfs backup extract does not keep.
func describeTree(t *testing.T, root string) map[string]string {
	tree := harness.Hashes(t, root)
	must(t, filepath.WalkDir(root, func(path string, d os.DirEntry, err error) error {
		var st unix.Stat_t
		must(t, errors.Join(err, unix.Lstat(path, &st)))
		target, _ := os.Readlink(path) // fails for other types
		text := describeStat(&st) + target
		for _, name := range xattrNames {
			value := make([]byte, 256)
			if n, err := unix.Lgetxattr(path, name, value); err == nil && (d.IsDir() || d.Type().IsRegular()) {
				text += fmt.Sprintf(", %s=%x", name, value[:n])
			}
		}
		tree[strings.TrimPrefix(path, root)+": "+text] = ""
		return nil
	}))
	return tree
}
