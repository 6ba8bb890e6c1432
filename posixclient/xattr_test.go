package posixclient

import (
	"os"
	"slices"
	"syscall"
	"testing"

	"dfs/fs/filerpc"
)

func TestExtendedAttributes(t *testing.T) {
	c := newWorld(t, 1, filerpc.Options{}).client()
	f := open(t, c, "/f", os.O_RDWR|os.O_CREATE)
	must(t, c.Symlink("f", "/link"))

	want(t, "replacing nothing", c.Setxattr("/link", "user.a", nil, XattrReplace), syscall.ENODATA)
	must(t, c.Setxattr("/link", "user.a", []byte("1"), XattrCreate))
	want(t, "creating twice", f.Setxattr("user.a", nil, XattrCreate), syscall.EEXIST)
	want(t, "a huge value", f.Setxattr("user.a", make([]byte, 64<<20), 0), syscall.E2BIG)
	must(t, c.Lsetxattr("/link", "trusted.b", []byte("2"), 0))
	if value, err := c.Getxattr("/link", "user.a"); string(value) != "1" {
		t.Errorf("through the link: %q, %v", value, err)
	}
	if names, err := c.Listxattr("/link"); !slices.Equal(names, []string{"user.a"}) {
		t.Errorf("the file has %q, %v", names, err)
	}
	want(t, "the link's attribute, through the link", c.Removexattr("/link", "trusted.b"), syscall.ENODATA)
	must(t, c.Lremovexattr("/link", "trusted.b"))
	_, err := c.Lgetxattr("/link", "trusted.b")
	want(t, "a removed attribute", err, syscall.ENODATA)

	must(t, c.Unlink("/f"))
	if value, err := f.Getxattr("user.a"); string(value) != "1" {
		t.Errorf("of the unlinked file: %q, %v", value, err)
	}
	must(t, f.Removexattr("user.a"))
	if names, err := f.Listxattr(); len(names) > 0 || err != nil {
		t.Errorf("after the removal: %q, %v", names, err)
	}
	must(t, f.Close())
	_, err = f.Listxattr()
	want(t, "a closed file", err, syscall.EBADF)
}
