package posixclient

import (
	"strings"
	"syscall"
	"testing"

	"dfs/fs/filerpc"
)

func TestCreateFile(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	root, user := w.client(), w.clientOf(Options{UID: 1000, GID: 1000, Umask: 0o027})
	must(t, root.Mkdir("/d", 0o777))
	for path, size := range map[string]int{"/d/empty": 0, "/d/small": 5000, "/d/long": transferMax + 1} {
		data := strings.Repeat("x", size)
		must(t, user.CreateFile(path, []byte(data), 0o466))
		want(t, "a second "+path, user.CreateFile(path, []byte("other"), 0o644), syscall.EEXIST)
		info, err := root.Stat(path)
		must(t, err)
		if st := info.Sys().(*syscall.Stat_t); content(t, root, path) != data || info.Mode() != 0o440 || st.Uid != 1000 || st.Nlink != 1 {
			t.Errorf("%s is %+v", path, st)
		}
	}
	want(t, "another user's directory", user.CreateFile("/f", nil, 0o644), syscall.EACCES)
}

func TestFailedCreateFileLeavesNoName(t *testing.T) {
	w := newWorld(t, 1, filerpc.Options{})
	c := w.client()
	w.nodes[0].hook.write = func() error { return syscall.ENOSPC }
	want(t, "CreateFile", c.CreateFile("/f", []byte("data"), 0o644), syscall.ENOSPC)
	_, err := c.Stat("/f")
	want(t, "stat", err, syscall.ENOENT)
}
