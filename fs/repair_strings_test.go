package fs

import (
	"strings"
	"syscall"
	"testing"

	"dfs/fs/layout"
)

// Released nodes stored these values for thin clients.
func TestRepairOfInvalidFields(t *testing.T) {
	d := newDamagedTree(t)
	old := d.mount(Options{})
	targets := map[string]string{"short": "\x00a\x00", "long": strings.Repeat("a\x00", 2000)}
	for name, target := range targets {
		_, err := old.make(ctx, making{dir: layout.RootIno, name: name, mode: syscall.S_IFLNK | 0o777, target: target})
		old.must(err)
	}
	fifo, err := old.make(ctx, making{dir: layout.RootIno, name: "fifo", mode: syscall.S_IFIFO})
	old.must(err)
	for name, value := range map[string]string{"user.a\x00": "first", "user.a?": "second", "user.\x00b": bigContent} {
		set := func(_ *session, t *tx, n *node, in *layout.Inode) error {
			return xattrSet(t, n, in, t.vdisk(ctx, n), name, []byte(value), 0)
		}
		old.must(old.changeXattr(ctx, root, Ino(d.file), name, len(value), set))
	}
	old.close()
	old.clerk.End(nil)
	d.overwriteInode(uint64(fifo.e.Attr.Ino), 18, "\x01") // adds 0x10000 to the mode

	wantLostAndFound(t, d.repairAll(d.mount(Options{})))
	m := d.mount(Options{})
	for name, target := range targets {
		got, err := m.Readlink(ctx, root, m.lookup(RootIno, name).Attr.Ino)
		if err != nil || got != strings.ReplaceAll(target, "\x00", "?") {
			t.Errorf("%s leads to %.20q, %v", name, got, err)
		}
	}
	for name, want := range map[string]string{"user.a?1": "first", "user.a?": "second", "user.?b": bigContent} {
		if got, err := m.GetXattr(ctx, root, Ino(d.file), name); err != nil || string(got) != want {
			t.Errorf("%s is %.20q, %v", name, got, err)
		}
	}
	if mode := m.attr(m.names(RootIno)["fifo"]).Mode; mode != syscall.S_IFIFO {
		t.Errorf("the invalid mode has become %#o", mode)
	}
}
