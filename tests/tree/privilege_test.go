package tree

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dfs/fs"
	"dfs/tests/harness"
	"dfs/tests/support/machine"
	"dfs/tests/support/tier"
)

var nobody = &fs.Caller{UID: 65534, GID: 65534}

// as runs f on a thread that has the ids of c.
func as(c *fs.Caller, f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer setThreadIDs(&fs.Caller{})
	setThreadIDs(c)
	return f()
}

func setThreadIDs(c *fs.Caller) {
	set := func(call uintptr, id uint32) {
		if _, _, errno := unix.RawSyscall(call, uintptr(id), uintptr(id), 0); errno != 0 {
			panic(errno)
		}
	}
	set(unix.SYS_SETRESUID, 0)
	var groups []int
	for _, g := range c.Groups {
		groups = append(groups, int(g))
	}
	if err := unix.Setgroups(groups); err != nil { // unlike syscall.Setgroups, it changes only this thread
		panic(err)
	}
	set(unix.SYS_SETRESGID, c.GID)
	set(unix.SYS_SETRESUID, c.UID)
}

// letOthersIn opens a test's directory to all users.
func letOthersIn(t *testing.T, dir string) {
	must(t, os.Chmod(dir, 0o755))
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
}

func (p private) mountWith(machine, name, options string) string {
	dir := filepath.Join(p.Dir, name)
	must(p.t, os.Mkdir(dir, 0o755))
	p.dfs(machine, "mount", "--log", dir+".log", "-o", options, dir)
	p.t.Cleanup(func() { p.dfs(machine, "umount", "--lazy", dir) })
	return dir
}

func tryOpen(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

func tryConnect(path string) error {
	conn, err := net.Dial("unix", path)
	if err != nil {
		return err
	}
	return conn.Close()
}

func tryWatch(path string) error {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	_, err = unix.InotifyAddWatch(fd, path, unix.IN_CREATE)
	return err
}

func makeNullDevice(t *testing.T, path string) {
	must(t, unix.Mknod(path, unix.S_IFCHR|0o644, int(unix.Mkdev(1, 3))))
}

func fdPath(fd int) string { return fmt.Sprintf("/proc/self/fd/%d", fd) }

func TestSpecialFilesOnThinMounts(t *testing.T) {
	tier.Long(t)
	p, c := startPrivate(t), startCluster(t)
	letOthersIn(t, p.Dir)
	letOthersIn(t, c.Dir)
	client := p.Login(t, "client", "--role", "client", "--uid", "65534", "--gid", "65534")
	trusted, plain := p.mountWith(p.node, "m", "via"), c.Mount("-o", "via").Dir
	uses := map[string]func(string) error{"device": tryOpen, "fifo": tryOpen, "socket": tryConnect, "dir": tryWatch}
	for _, dir := range []string{trusted, plain} {
		makeNullDevice(t, dir+"/device")
		must(t, unix.Mkfifo(dir+"/fifo", 0o700))
		must(t, os.Mkdir(dir+"/dir", 0o700))
		listener, err := net.Listen("unix", dir+"/socket")
		must(t, err)
		defer func() { must(t, listener.Close()) }()
		for name, use := range uses {
			path := dir + "/" + name
			must(t, os.Chmod(path, 0o777))
			must(t, as(nobody, func() error { return use(path) }))
			must(t, os.Chmod(path, 0o700))
			wantError(t, path, as(nobody, func() error { return use(path) }), unix.EACCES)
			must(t, as(nobody, func() error { return unix.Stat(path, &unix.Stat_t{}) }))
			must(t, use(path))
		}
	}
	confined := p.mountWith(client, "c", "dev")
	for name, use := range uses {
		wantError(t, "a client's "+name, as(nobody, func() error { return use(confined + "/" + name) }), unix.EACCES)
		fd, err := unix.Open(trusted+"/"+name, unix.O_PATH|unix.O_CLOEXEC, 0)
		must(t, err)
		wantError(t, name+" through O_PATH", as(nobody, func() error { return use(fdPath(fd)) }), unix.EACCES)
		must(t, unix.Close(fd))
	}
}

// netRawCapability is the value of security.capability for cap_net_raw=p.
var netRawCapability = []byte{3: 2, 5: 0x20, 19: 0}

// makePrivileged makes a set-id copy of id(1), a file with a capability, and a device.
func makePrivileged(t *testing.T, dir string) {
	program, err := exec.LookPath("id")
	must(t, err)
	must(t, harness.CopyFile(program, dir+"/id"))
	must(t, unix.Chmod(dir+"/id", 0o6755))
	write(t, dir+"/capable", "")
	must(t, unix.Setxattr(dir+"/capable", "security.capability", netRawCapability, 0))
	makeNullDevice(t, dir+"/device")
}

func wantPrivileges(t *testing.T, dir string, setID, device bool) {
	t.Helper()
	cmd := exec.Command(dir + "/id")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody.UID, Gid: nobody.GID}}
	out, err := cmd.Output()
	must(t, err)
	if strings.Contains(string(out), "id=0") != setID {
		t.Errorf("%s/id prints %s", dir, out)
	}
	if err := tryOpen(dir + "/device"); (err == nil) != device {
		t.Errorf("opening %s/device: %v", dir, err)
	}
}

func TestPrivileges(t *testing.T) {
	machine.Need(t, machine.FUSE)
	p := startPrivate(t)
	letOthersIn(t, p.Dir)
	full := p.mountWith(p.node, "full", "rw")
	makePrivileged(t, full)
	p.Do(t, "snapshot", "create", "old")
	t.Run("snapshot", func(t *testing.T) {
		p := private{p.Cluster, t, p.node}
		for _, dir := range []string{full, p.mountWith(p.node, "thin", "via")} {
			wantPrivileges(t, dir, true, true)
			old := dir + "/.dfs/snapshots/old"
			wantNames(t, old, "capable", "device", "id") // the kernel takes a device's number from the first reply
			wantPrivileges(t, old, false, false)
			_, err := unix.Getxattr(old+"/capable", "security.capability", nil)
			wantError(t, "the capability", err, unix.ENODATA)
		}
	})
	t.Run("client", func(t *testing.T) {
		p := private{p.Cluster, t, p.node}
		client := p.Login(t, "client", "--role", "client", "--uid", "1000", "--gid", "100")
		dir := p.mountWith(client, "default", "rw")
		wantPrivileges(t, dir, false, false)
		p.dfs(client, "mount", "-o", "remount,noatime", "none", dir)
		wantPrivileges(t, dir, false, false)
		wantPrivileges(t, p.mountWith(client, "suid", "suid"), true, false)
		wantPrivileges(t, p.mountWith(client, "dev", "allow-dev"), false, true)
	})
}
