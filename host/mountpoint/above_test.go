package mountpoint

import (
	"os"
	"strings"
	"testing"
	"time"

	"dfs/fileserver/mounting"
	"dfs/internal/base/hostfile/fstab"
	"dfs/tests/support/expect"
)

// TestLongPathsTakeNoTime has the longest argument that Linux passes to a program. All of it takes a few milliseconds.
func TestLongPathsTakeNoTime(t *testing.T) {
	dir := expect.Value(mounting.ResolvePoint(t.TempDir()))
	expect.NoError(t, os.Symlink("mnt/photos", dir+"/link"))
	mounts, long := []fstab.Line{{Point: dir + "/mnt"}}, strings.Repeat("/a", 64<<10)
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
