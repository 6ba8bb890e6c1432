package snaprestore

import (
	"testing"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/tests/support/expect"
)

func TestARestoreRevivesNoPublicLinkAndEndsNoOther(t *testing.T) {
	w := roomyWorld(t)
	m := w.attach(t)
	m.mkdir("/kept")
	m.writePooled("/kept/removed", 1, 1)
	m.writePooled("/kept/moved", 2, 1)
	m.writePooled("/kept/returned", 3, 1)
	isMarked := map[string]bool{"/kept": true, "/kept/returned": false, "/kept/removed": false, "/kept/moved": false}
	for name := range isMarked {
		expect.NoError(t, m.SetXattr(ctx, nil, m.ino(name), layout.XattrLinkMark, []byte("mark"), 0))
	}
	expect.NoError(t, m.SyncMount(ctx))
	old := w.snapshot()
	m.removeAll("/kept/removed")
	m.rename("/kept/moved", "/moved")
	m.rename("/kept/returned", "/away")
	m.rename("/away", "/kept/returned")
	m.set("/kept", fs.SetAttr{Mode: new(uint32(0o711))})
	expect.NoError(t, m.SyncMount(ctx))
	w.restore(old, Options{Path: "/"})
	for name, want := range isMarked {
		if _, err := m.GetXattr(ctx, nil, m.ino(name), layout.XattrLinkMark); (err == nil) != want {
			t.Errorf("reading the mark of %s gives %v", name, err)
		}
	}
}
