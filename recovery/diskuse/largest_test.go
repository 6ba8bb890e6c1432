package diskuse_test

import (
	"fmt"
	"path"
	"slices"
	"testing"

	"dfs/recovery/diskuse"
)

func TestLargest(t *testing.T) {
	dirs := []*diskuse.Dir{{Name: "/", Size: 9000}}
	add := func(p string, blocks int64) {
		parent := dirs[slices.IndexFunc(dirs, func(d *diskuse.Dir) bool { return d.Path() == path.Dir(p) })]
		dirs = append(dirs, &diskuse.Dir{Name: path.Base(p), Parent: parent, Depth: parent.Depth + 1, Size: blocks})
	}
	add("/tiny", 15)
	add("/photos", 300)
	add("/caf\xe9", 5000)
	add("/films", 2000)
	add("/films/old", 1500)
	add("/team", 1000)
	add("/team/anna", 900)
	add("/team/anna/video", 800)
	add("/team/anna/video/raw", 790)
	for _, c := range []struct {
		leftOut []string
		want    string
	}{
		{[]string{"/films", "/team/anna/video/raw"}, "[/photos=300 /team=210 /team/anna=110]"},
		{nil, "[/films=2000 /films/old=1500 /team=1000 /team/anna=900 /team/anna/video=800]"},
		{[]string{"/films", "/gone"}, "[/team=1000 /team/anna=900 /team/anna/video=800 /photos=300]"},
	} {
		var got []string
		for _, d := range diskuse.Largest(dirs, c.leftOut) {
			got = append(got, fmt.Sprintf("%s=%d", d.Path(), d.Size))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("without %q: got %v, want %s", c.leftOut, got, c.want)
		}
	}
}
