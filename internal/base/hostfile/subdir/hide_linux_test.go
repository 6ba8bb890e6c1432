package subdir

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"dfs/tests/support/expect"
)

// newDisk returns a disk that has a visible pool, and the given files.
func newDisk(t *testing.T, files ...string) (disk, pool string) {
	disk = t.TempDir()
	pool = filepath.Join(disk, "pool")
	expect.NoError(t, os.Mkdir(pool, 0o700))
	for _, name := range append(files, "pool/label") {
		expect.WriteFile(t, filepath.Join(disk, name), name)
	}
	return disk, pool
}

func TestAHiddenDirectoryOutlivesItsLink(t *testing.T) {
	disk, pool := newDisk(t, "film")
	for range 2 {
		expect.NoError(t, Pool.Hide(pool))
		expect.Content(t, pool+"/label", "pool/label")
		expect.Content(t, Pool.In(disk)+"/label", "pool/label")
	}
	expect.NoError(t, os.RemoveAll(pool))
	expect.NoError(t, os.RemoveAll(disk+"/film"))
	expect.Content(t, Pool.Follow(pool+"/")+"/label", "pool/label")
	expect.NoError(t, Pool.Hide(pool))
	expect.Content(t, pool+"/label", "pool/label")
}

func TestHideGoesOnAfterAPowerFailure(t *testing.T) {
	disk, pool := newDisk(t, "film")
	expect.NoError(t, os.Symlink(Pool.Name, Pool.In(disk)))
	expect.Content(t, Pool.Follow(pool)+"/label", "pool/label")
	expect.NoError(t, Pool.Hide(pool))
	expect.Content(t, Pool.In(disk)+"/label", "pool/label")
}

func TestHideReplacesNothing(t *testing.T) {
	disk, pool := newDisk(t, "film")
	expect.NoError(t, os.Mkdir(Pool.In(disk), 0o700))
	if Pool.Hide(pool) == nil {
		t.Error("a name that is taken gives no error")
	}
	expect.Names(t, Pool.In(disk))
	expect.Content(t, Pool.Follow(pool)+"/label", "pool/label")
}

func TestADirectoryWithoutNeighboursStaysVisible(t *testing.T) {
	disk, pool := newDisk(t, "lost+found")
	expect.NoError(t, Pool.Hide(pool))
	expect.Names(t, disk, "lost+found", "pool")
}

func TestFollowKeepsToItsKind(t *testing.T) {
	disk := t.TempDir()
	expect.NoError(t, os.Mkdir(Store.In(disk), 0o700))
	if got := Backup.Follow(disk + "/dfs"); got != disk+"/dfs" {
		t.Errorf("backups would go to %s", got)
	}
}

func TestConcurrentCallsMixUpNoDirectories(t *testing.T) {
	for range 100 {
		disk, pool := newDisk(t, "film")
		other := filepath.Join(disk, "dfs-pool")
		expect.NoError(t, os.Mkdir(other, 0o700))
		var group sync.WaitGroup
		for _, path := range []string{pool, other} {
			group.Go(func() { _ = Pool.Hide(path) }) // only one gets the name
		}
		group.Wait()
		expect.Content(t, pool+"/label", "pool/label")
	}
}
