package coherence

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

const user = 1234

// asUser runs f as a user other than root, with no right to overrule, on a thread that ends with it.
func asUser(uid int, f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		_, _ = unix.SetfsgidRetGid(uid)
		_, _ = unix.SetfsuidRetUid(uid)
		f()
	}()
	<-done
}

// testSticky: a user does not replace what is another's in a sticky directory, however often he asks, while another mount changes names there.
func testSticky(t *testing.T, dirs []string) {
	tmp, home := filepath.Join(dirs[0], "tmp"), filepath.Join(dirs[0], "home")
	must(t, os.Mkdir(tmp, 0o777))
	must(t, os.Chmod(tmp, 0o777|os.ModeSticky))
	must(t, os.Mkdir(home, 0o777))
	must(t, os.Chown(home, user, user))
	must(t, os.WriteFile(filepath.Join(home, "mine"), []byte("the user's"), 0o644))
	must(t, os.Chown(filepath.Join(home, "mine"), user, user))
	must(t, os.WriteFile(filepath.Join(tmp, "known"), nil, 0o644))
	from, err := os.Open(home) // the user may not search all that is above the mount
	must(t, err)
	defer from.Close()
	to, err := os.Open(tmp)
	must(t, err)
	defer to.Close()
	must(t, os.WriteFile(filepath.Join(dirs[1], "tmp", "f"), []byte("root's"), 0o644))
	asUser(user, func() {
		for i := range 4 {
			if err := unix.Renameat(int(from.Fd()), "mine", int(to.Fd()), "f"); !errors.Is(err, unix.EPERM) {
				t.Errorf("rename %d: %v", i, err)
			}
		}
	})
	if got, err := os.ReadFile(filepath.Join(tmp, "f")); string(got) != "root's" {
		t.Errorf("%q, %v", got, err)
	}
	asUser(user, func() { // who may overrule that bit, as root may, is not hindered
		hdr, sets := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
		if err := unix.Capget(&hdr, &sets[0]); err != nil {
			t.Error(err)
		}
		sets[0].Effective |= 1 << unix.CAP_FOWNER
		if err := unix.Capset(&hdr, &sets[0]); err != nil {
			t.Error(err)
		}
		if err := unix.Unlinkat(int(to.Fd()), "f", 0); err != nil {
			t.Errorf("unlink with CAP_FOWNER: %v", err)
		}
	})
}

// testSetUserID: what a user has written into a program does not run with its owner's rights, where mounts share it either.
func testSetUserID(t *testing.T, dirs []string) {
	for dir, i := filepath.Dir(dirs[0]), 0; i < 2; i++ {
		dir = filepath.Dir(dir)
		must(t, os.Chmod(dir, 0o755))
	}
	must(t, os.Chmod(dirs[0], 0o755))
	id, err := exec.LookPath("id")
	must(t, err)
	program, err := os.ReadFile(id)
	must(t, err)
	path, there := filepath.Join(dirs[0], "id"), filepath.Join(dirs[1], "id")
	must(t, os.WriteFile(path, program, 0o755))
	must(t, os.Chown(path, 0, user))
	must(t, os.Chmod(path, 0o775|os.ModeSetuid))
	run := func() string {
		cmd := exec.Command(path, "-u")
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("%s, %v", out, err)
		}
		return strings.TrimSpace(string(out))
	}
	if got := run(); got != "0" {
		t.Fatalf("it runs as %s", got)
	}
	write := func(path string) error {
		return withFile(path, unix.O_WRONLY, func(fd int) error {
			_, err := unix.Pwrite(fd, program, 0)
			return err
		})
	}
	open, err := os.Open(path)
	must(t, err)
	defer open.Close()
	for range 3 { // root may: it stays as it is
		must(t, write(there))
		_, err := open.ReadAt(make([]byte, 1), 0)
		must(t, err)
	}
	_ = statText(path)
	fd, err := os.OpenFile(path, os.O_WRONLY, 0)
	must(t, err)
	asUser(user, func() { _, err = unix.Pwrite(int(fd.Fd()), program, 0) })
	must(t, err)
	must(t, fd.Close())
	if got := run(); got != "1234" {
		t.Errorf("it runs as %s", got)
	}
}

// testDisowned: the kernel lets a user change a file by the owner and the group that it last heard of. What another mount has taken from him since, he
// changes no more.
func testDisowned(t *testing.T, dirs []string) {
	const other = user + 1
	// An access ACL that lets everybody read and write: its version, then the entries of owner, group and others.
	openToAll := []byte{2, 0, 0, 0, 1, 0, 6, 0, 255, 255, 255, 255, 4, 0, 6, 0, 255, 255, 255, 255, 32, 0, 6, 0, 255, 255, 255, 255}
	for name, c := range map[string]struct {
		owner  uint32 // whom it is given to; the group is other's
		change func(fd int) error
		want   error
	}{
		"set-user-id":  {other, func(fd int) error { return unix.Fchmod(fd, 0o4755) }, unix.EPERM},
		"owner":        {other, func(fd int) error { return unix.Fchown(fd, user, -1) }, unix.EPERM},
		"group":        {other, func(fd int) error { return unix.Fchown(fd, -1, user) }, unix.EPERM},
		"times":        {other, func(fd int) error { return unix.Futimes(fd, make([]unix.Timeval, 2)) }, unix.EPERM},
		"acl":          {other, func(fd int) error { return unix.Fsetxattr(fd, "system.posix_acl_access", openToAll, 0) }, unix.EPERM},
		"set-group-id": {user, func(fd int) error { return unix.Fchmod(fd, 0o2755) }, nil},
	} {
		must(t, withFile(filepath.Join(dirs[0], name), unix.O_CREAT|unix.O_RDWR, func(fd int) error {
			must(t, unix.Fchown(fd, user, user))
			must(t, unix.Fchmod(fd, 0o755))
			must(t, os.Chown(filepath.Join(dirs[1], name), int(c.owner), other))
			asUser(user, func() {
				if err := c.change(fd); !errors.Is(err, c.want) {
					t.Errorf("%s: %v, want %v", name, err, c.want)
				}
			})
			var st unix.Stat_t
			must(t, unix.Fstat(fd, &st))
			if st.Mode&0o7777 != 0o755 || st.Uid != c.owner || st.Gid != other {
				t.Errorf("%s: the file is %d:%d's, with mode %o", name, st.Uid, st.Gid, st.Mode)
			}
			return nil
		}))
	}
}
