package backup

import (
	"fmt"
	"os"
	"testing"

	"dfs/fs/layout"
	"dfs/tests/harness"
	"dfs/tests/support/testcluster"
	"dfs/tests/support/tier"
)

func TestRepairKeepsWhatIsReadable(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Plain: true, NoPool: true})
	m := c.Mount()
	must(t, os.Mkdir(m.Path("dir"), 0o755))
	for i := range 200 {
		must(t, os.WriteFile(m.Path(fmt.Sprint("dir/file", i)), fmt.Append(nil, i), 0o644))
	}
	want := harness.Hashes(t, m.Dir)
	dir, file := inodeOf(t, m.Path("dir")), inodeOf(t, m.Path("dir/file7"))
	m.Unmount()

	const flags, nanoseconds, parent = 6, 92, 112
	overwrite(t, c, layout.RootIno, layout.SuperAddr(), 0, "junk")
	overwrite(t, c, layout.RootIno, layout.InodeAddr(layout.RootIno), flags+1, "\x01")
	overwrite(t, c, dir, layout.DataAddr(dir, 0), 0, "junk")
	overwrite(t, c, dir, layout.InodeAddr(dir), parent, "\x03")
	overwrite(t, c, file, layout.InodeAddr(file), nanoseconds, "junk")
	c.Refuses(t, "--repair can", "fsck")
	out := c.Run("fsck", "--repair")
	for _, text := range []string{"rewrote the superblock", "nanoseconds", " 0 problems"} {
		wantText(t, out, text)
	}
	m.Start()
	harness.SameTree(t, "after the repair", want, harness.Hashes(t, m.Dir))
}
