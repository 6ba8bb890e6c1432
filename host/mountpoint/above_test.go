package mountpoint

import (
	"os"
	"strings"
	"testing"
	"time"

	"dfs/fileserver/mounting"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/tests/support/expect"
)

// TestLongPathsTakeNoTime has the longest argument that Linux passes to a program. All of it takes a few milliseconds.
func TestLongPathsTakeNoTime(t *testing.T) {
	dir := expect.Value(mounting.ResolvePoint(t.TempDir()))
	expect.NoError(t, os.Symlink("mnt/photos", dir+"/link"))
	mounts, long := []mountinfo.Mount{{Point: dir + "/mnt", Type: mountinfo.TypePlain}}, strings.Repeat("/a", 64<<10)
	var outside, inside Crossing
	var point string
	done := make(chan struct{})
	go func() {
		defer close(done)
		outside, _ = above(dir+long, mounts)
		inside, _ = above(dir+"/link"+long, mounts)
		point, _ = mounting.ResolvePoint(long) // the result shows an error
	}()
	select {
	case <-done:
	case <-time.After(20 * time.Second):
		t.Fatal("the paths are still being resolved")
	}
	if outside.Point != "" || inside.Inside != "/photos" || inside.Rest != long || point != long {
		t.Errorf("got the mount %q, the directory %q, and a point of %d bytes", outside.Point, inside.Inside, len(point))
	}
}

func TestABindMountShowsItsOwnDirectory(t *testing.T) {
	for path, want := range map[string]string{"/m/all/x": "/", "/m/photos/x": "/photos", "/m/album/x": "/home/album", "/m/disk/x": ""} {
		crossing, found := above(path, mountinfo.Parse(`1 0 0:9 / /m/all rw - fuse.dfs none rw
2 0 0:9 /photos /m/photos rw - fuse.dfs none rw
3 0 0:8 /album /m/album rw - fuseblk.dfs box:7470:/home rw
4 0 8:1 / /m/disk rw - ext4 /dev/sda1 rw
`))
		if found != (want != "") || found && crossing.Top() != want {
			t.Errorf("%s: found %v, with the top %q", path, found, crossing.Top())
		}
	}
}
