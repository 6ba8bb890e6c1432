package release

import (
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fuse"
	"dfs/tests/harness"
	"dfs/tests/support/tier"
)

// TestMountTakesOver replaces a killed mount with one of the other build. The new mount must understand the session
// file that the old one left, and end that session. Otherwise the old locks would stay until the lease expires.
func TestMountTakesOver(t *testing.T) {
	tier.Long(t)
	var oneAtATime sync.Mutex // a parallel mountWithHighNumber could get the killed mount's number
	bothWays(t, func(t *testing.T, b builds) {
		c := b.start(t, 1)
		oneAtATime.Lock()
		defer oneAtATime.Unlock()
		m, connection := mountWithHighNumber(t, c, "--lease", "2m", plainFUSE)
		checkSharing(t, "before", m)
		m.Kill()
		harness.Eventually(t, time.Minute, "the kernel to free the killed mount's connection", func() bool {
			return !fuse.Lingers(connection)
		})
		c.UseBinary(b.second)
		m.Start()
		_, err := output(".", "timeout", "1m", "touch", m.Path("before"))
		must(t, err)
		m.Unmount()
	})
}

// plainFUSE keeps a mount off a loop device, whose number mountWithHighNumber cannot raise.
const plainFUSE = "--blkdev=false"

// skippedDevices exceeds the number of mounts that all tests have at one time.
const skippedDevices = 500

// mountWithHighNumber mounts the cluster, and returns a FUSE connection number that no other test's mount will reuse.
//
// If any FUSE connection has a killed mount's number, the next mount waits for the killed mount's lease to expire.
// That number is a device number, and the kernel assigns the lowest free one. So placeholder file systems occupy the
// low numbers during the call.
func mountWithHighNumber(t *testing.T, c *harness.Cluster, args ...string) (m *harness.Mount, connection int) {
	t.Helper()
	for range skippedDevices {
		placeholder, err := unix.Fsopen("ramfs", unix.FSOPEN_CLOEXEC)
		must(t, err)
		defer func() { _ = unix.Close(placeholder) }()
		must(t, unix.FsconfigCreate(placeholder))
	}
	// An unmount elsewhere may free a low number meanwhile. The mount that gets it stays as a further placeholder.
	for connection < skippedDevices {
		m = c.Mount(args...)
		var stat unix.Stat_t
		must(t, unix.Stat(m.Dir, &stat))
		connection = int(unix.Minor(stat.Dev))
	}
	return m, connection
}
