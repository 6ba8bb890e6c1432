package links

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/hop"
	"dfs/tests/support/testcluster"
)

const walkedFiles = 400

// walkFromAfar lists and reads a tree behind 20 ms, while a near mount changes it in between. It returns the bytes that
// the first listing has received.
func walkFromAfar(t *testing.T, c *testcluster.Cluster) (listingBytes int64) {
	defer c.Network.Heal()
	near, far := c.Mounts[0], c.Mounts[1]
	far.Unmount()
	path := func(i int) string { return near.Path(fmt.Sprintf("tree/%d/%d/file%d", i%5, i%4, i)) }
	for i := range walkedFiles {
		must(t, os.MkdirAll(filepath.Dir(path(i)), 0o755))
		must(t, os.WriteFile(path(i), fmt.Appendf(nil, "%5000d", i), 0o644))
	}
	harness.WriteRandom(t, path(walkedFiles), "photo", 1, 1<<20)
	near.Unmount()
	near.Start()
	must(t, far.Host.SetLink(hop.Both(hop.Shape{Delay: 10 * time.Millisecond})))
	far.Start()

	before := far.Host.Traffic()
	testcluster.RunProgram(t, "ls", "-lR", far.Path("tree"))
	listingBytes = far.Host.Traffic().Since(before).Down
	for i := 1; i < walkedFiles; i += 37 {
		must(t, os.WriteFile(path(i), fmt.Appendf(nil, "%6000d", -i), 0o644))
		must(t, os.Rename(path(i+1), path(i)+"-moved"))
	}
	harness.SameTree(t, "from afar", harness.Hashes(t, near.Path("tree")), harness.Hashes(t, far.Path("tree")))
	return listingBytes
}

func TestWalkFromAfar(t *testing.T) {
	c := testcluster.Start(t, testcluster.Options{Hosts: true, Mounts: 2})
	if bytes := walkFromAfar(t, c); bytes > walkedFiles*1024 {
		t.Errorf("the listing of %d files has received %d bytes", walkedFiles, bytes)
	}
}
