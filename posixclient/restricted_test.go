package posixclient

import (
	"os"
	"syscall"
	"testing"

	"dfs/fs/filerpc"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
)

func TestRestrictedRootMakesNoPrivilegedFile(t *testing.T) {
	const setUID = 0o755 | os.ModeSetuid
	w := newWorld(t, 2, filerpc.Options{})
	root := w.client()
	c, err := Options{}.Dial(t.Context(), &config.Target{Addrs: w.addrs()}, fileconn.Options{Ticket: fileconn.NoTicket})
	must(t, err)
	defer func() { _ = c.Close() }()
	c.conn.Leave() // the restrictions hold on the next node
	must(t, root.Mknod("device", syscall.S_IFCHR|0o600, 0x103))
	must(t, root.WriteFile("program", []byte("text"), setUID))
	plain := open(t, c, "plain", os.O_CREATE|os.O_RDWR)
	_, unnamed := c.Open("/", os.O_RDWR|OpenTmpfile, setUID)
	for what, err := range map[string]error{
		"create":            c.WriteFile("a", nil, setUID),
		"create whole":      c.CreateFile("b", []byte("text"), setUID),
		"create unnamed":    unnamed,
		"mknod of a file":   c.Mknod("c", 0o4755, 0),
		"mknod of a device": c.Mknod("d", syscall.S_IFBLK, 0),
		"chmod":             c.Chmod("plain", setUID),
		"fchmod":            plain.Chmod(0o755 | os.ModeSetgid),
		"capability":        plain.Setxattr("security.capability", append([]byte{0, 0, 0, 2}, make([]byte, 16)...), 0),
		"ACL of a program":  c.Setxattr("program", "system.posix_acl_access", []byte{2, 0, 0, 0}, 0),
		"link of a program": c.Link("program", "e"),
		"link of a device":  c.Link("device", "f"),
		"chmod of a device": c.Chmod("device", 0o666),
		"chown of a device": c.Chown("device", 1000, -1),
	} {
		want(t, what, err, syscall.EPERM)
	}
	for what, change := range map[string]func() error{
		"write":    func() error { return c.WriteFile("program", []byte("other"), 0) },
		"truncate": func() error { return c.Truncate("program", 2) },
		"chown":    func() error { return c.Chown("program", 0, 0) },
		"chmod":    func() error { return c.Chmod("program", 0o755) },
	} {
		must(t, root.Chmod("program", setUID|os.ModeSetgid))
		must(t, change())
		info, err := root.Stat("program")
		must(t, err)
		if info.Mode() != 0o755 {
			t.Errorf("the mode after a %s is %v", what, info.Mode())
		}
	}
}

func TestOpenDirectoryThatLeavesTheRoot(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	root := w.client()
	must(t, root.MkdirAll("share/outer/dir", 0o755))
	must(t, root.Chown("share/outer/dir", 1000, 1000))
	c, err := w.clientOf(Options{UID: 1000, GID: 1000}).WithRoot("share")
	must(t, err)
	dir := open(t, c, "outer/dir", os.O_RDONLY)
	must(t, dir.Chmod(0o400))
	must(t, dir.Chmod(0o700))
	must(t, root.Rename("share/outer", "share/renamed"))
	must(t, dir.Chmod(0o755))
	must(t, root.Rename("share/renamed", "outside"))
	_, err = dir.ReadDir(-1)
	want(t, "readdir", err, syscall.ESTALE)
	want(t, "chmod", dir.Chmod(0o777), syscall.ESTALE)
	want(t, "setxattr", dir.Setxattr("user.a", nil, 0), syscall.ESTALE)
}
