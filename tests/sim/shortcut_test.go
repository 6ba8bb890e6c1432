package sim

import (
	"bytes"
	"fmt"
	"testing"

	"dfs/fs"
	"dfs/tests/support/expect"
)

// isShortcut reports whether a write to a connection is a commit on a read connection.
func isShortcut(p []byte) bool { return bytes.HasPrefix(p, bytes.Repeat([]byte{0xff}, 8)) }

// TestNearMountsCommitByShortcut shows that the seeds run the shortcut, and that a far mount keeps to its stream.
func TestNearMountsCommitByShortcut(t *testing.T) {
	const commits = 20
	script(t, func(w *world, near *mount) {
		far := w.newMount("m1")
		far.host.distance = farRoundTrip / 2
		w.startMount(far)
		for _, m := range []*mount{near, far} {
			c, _ := m.client()
			for i := range commits {
				expect.NoError(t, c.writeFile(fs.RootIno, fmt.Sprint(m.name, i), osync, make([]byte, smallBytes)))
			}
		}
		if near, far := near.host.shortcuts.Load(), far.host.shortcuts.Load(); near < commits/2 || far != 0 {
			t.Errorf("of %d commits each, %d of the near mount and %d of the far one took the shortcut", commits, near, far)
		}
	})
}
