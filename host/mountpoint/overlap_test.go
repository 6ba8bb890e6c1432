package mountpoint

import (
	"slices"
	"testing"

	"dfs/internal/base/hostfile/mountinfo"
)

func TestOverlaps(t *testing.T) {
	const whole, photos = "1 0 0:50 / /mnt/dfs rw - fuseblk.dfs box:7470 rw\n", "1 0 0:50 / /p rw - fuse.dfs none:/photos rw\n"
	for name, c := range map[string]struct {
		table string
		want  [][2]string
	}{
		"twice":           {whole + "2 0 0:51 / /b rw - fuse.dfs none rw", [][2]string{{"/mnt/dfs", "/b"}}},
		"inside":          {whole + "2 0 0:51 / /b ro - fuse.dfs dfs://box:/home/shared ro", [][2]string{{"/mnt/dfs/home/shared", "/b"}}},
		"around":          {photos + "2 0 0:51 / /b rw - fuse.dfs a:1,box:7470 rw", [][2]string{{"/p", "/b/photos"}}},
		"a bind mount":    {whole + "2 0 0:50 /photos /b rw - fuseblk.dfs box:7470 rw", nil},
		"side by side":    {photos + "2 0 0:51 / /b rw - fuse.dfs none:/photos2 rw", nil},
		"another cluster": {whole + "2 0 0:51 / /b rw - fuse.dfs other:7470 rw", nil},
		"both read-only":  {"1 0 0:50 / /a ro - fuse.dfs none ro\n2 0 0:51 / /b ro - fuse.dfs none ro", nil},
	} {
		var got [][2]string
		for _, o := range overlaps(mountinfo.Parse(c.table), []string{"none", "box:7470"}) {
			got = append(got, o.Paths)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
