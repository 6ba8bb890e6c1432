package chain

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/fs"
	"dfs/fs/fsimage/diff"
	"dfs/fs/layout"
)

// The tests of package diff are here because they share the fake cluster.

func (w *world) diff(from, to blockstore.View) (lines []string) {
	opt := diff.Options{SameContents: func(context.Context, *layout.Inode, *layout.Inode) (bool, error) { return false, nil }}
	must(w.t, diff.Diff(ctx, w, from, to, opt, func(d diff.Difference) error {
		lines = append(lines, fmt.Sprint(d.Kind, " ", d.Path))
		return nil
	}))
	return lines
}

func TestDiff(t *testing.T) {
	w := newWorld(t, roomy)
	must(t, w.create(ctx, "unformatted"))
	m := w.mount()
	for _, dir := range []string{"a", "a/deep", "large", "moved", "private", "tagged"} {
		m.mkdir(dir)
	}
	for i := range 600 {
		m.write(fmt.Sprint("large/", i), 0, []byte("x"))
	}
	for _, file := range []string{"a/deep/edited", "a/read", "becomes-dir", "moved/child", "removed", "replaced"} {
		m.write(file, 0, random(1, 9000))
	}
	_, err := m.Link(ctx, root, m.ino("a/deep/edited"), fs.RootIno, "second-name")
	must(t, err)
	must(t, w.create(ctx, "before"))

	m.write("a/deep/edited", 5000, []byte("y"))
	m.read("a/read")
	m.unlink("becomes-dir")
	m.mkdir("becomes-dir")
	m.write("becomes-dir/new", 0, []byte("z"))
	m.set("large/77", fs.SetAttr{Mtime: new(time.Unix(5, 0))})
	m.unlink("large/78")
	must(t, m.Rename(ctx, root, fs.RootIno, "moved", fs.RootIno, "renamed", 0))
	m.set("private", fs.SetAttr{Mode: new(uint32(0o700))})
	m.unlink("removed")
	m.unlink("replaced")
	m.write("replaced", 0, random(1, 9000))
	must(t, m.SetXattr(ctx, root, m.ino("tagged"), "user.tag", []byte("1"), 0))
	must(t, w.create(ctx, "after"))
	must(t, w.create(ctx, "idle"))

	want := []string{
		"changed /a/deep/edited", "removed /becomes-dir", "added /becomes-dir", "added /becomes-dir/new",
		"changed /large/77", "removed /large/78", "removed /moved", "removed /moved/child", "changed /private",
		"removed /removed", "added /renamed", "added /renamed/child", "changed /replaced", "changed /second-name",
		"changed /tagged",
	}
	if got := w.diff(2, 3); !slices.Equal(got, want) {
		t.Errorf("forwards:\n%s", strings.Join(got, "\n"))
	}
	for i := range want {
		want[i] = strings.NewReplacer("added /", "removed /", "removed /", "added /").Replace(want[i])
	}
	if got := w.diff(3, 2); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Errorf("backwards:\n%s", strings.Join(got, "\n"))
	}
	if got := w.diff(3, 4); len(got) > 0 {
		t.Errorf("without a change: %q", got)
	}
	if got := w.diff(1, 2); len(got) != 614 || got[0] != "added /" {
		t.Errorf("from an empty store: %d paths", len(got))
	}
}
