package fs

import (
	"syscall"
	"testing"
)

// overRoot is a Task with every capability over what is root's.
type overRoot struct{ Task }

func (overRoot) Capable(_ int, uid, _ uint32) bool { return uid == 0 }
func (overRoot) Groups() []uint32                  { return nil }

// TestStickyForKernel: what a kernel asks to take away may be another's since it looked the name up.
func TestStickyForKernel(t *testing.T) {
	m := newWorld(t, 1<<20).mount(Options{})
	tmp, err := m.Mkdir(ctx, root, RootIno, "tmp", 0o777|syscall.S_ISVTX)
	m.must(err)
	dir := tmp.Attr.Ino
	user, capable := &Caller{UID: 7, Kernel: true}, &Caller{UID: 7, Kernel: true, Task: overRoot{}}
	_, err = m.Mknod(ctx, root, dir, "theirs", 0o644, 0)
	m.must(err)
	_, err = m.Mkdir(ctx, root, dir, "folder", 0o755)
	m.must(err)
	_, err = m.Mknod(ctx, user, dir, "mine", 0o644, 0)
	m.must(err)
	want(t, "unlink", m.Unlink(ctx, user, dir, "theirs"), syscall.EPERM)
	want(t, "rmdir", m.Rmdir(ctx, user, dir, "folder"), syscall.EPERM)
	want(t, "rename", m.Rename(ctx, user, dir, "theirs", dir, "new", 0), syscall.EPERM)
	want(t, "rename over it", m.Rename(ctx, user, dir, "mine", dir, "theirs", 0), syscall.EPERM)
	m.must(m.Rename(ctx, user, dir, "mine", dir, "new", 0))
	m.must(m.Rename(ctx, capable, dir, "new", dir, "theirs", 0))
	m.must(m.Unlink(ctx, user, dir, "theirs"))
	m.must(m.Rmdir(ctx, capable, dir, "folder"))
}
