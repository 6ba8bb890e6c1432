package doctor

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"dfs/internal/base/manual"
)

// The measurement ends at the first of two limits.
const (
	syncsMax    = 50
	syncTimeMax = 2 * time.Second
)

// The thresholds of the median sync.
const (
	slowSync    = 10 * time.Millisecond
	tooSlowSync = 200 * time.Millisecond
)

// unfitTypes are file systems that should not hold a node's data, by their magic number in statfs(2).
var unfitTypes = map[uint32]string{
	unix.TMPFS_MAGIC:      "tmpfs, which loses everything at a reboot",
	unix.RAMFS_MAGIC:      "ramfs, which loses everything at a reboot",
	unix.NFS_SUPER_MAGIC:  "NFS, which adds a network round trip to every commit",
	unix.FUSE_SUPER_MAGIC: "a FUSE file system, whose syncs may not be durable",
}

func checkDisk(ctx context.Context, c check, dir string) {
	if dir == "" {
		c.add(Skipped, "no node is configured here", "to measure a disk, add --data DIR")
		return
	}
	checkCopyOnWrite(c, dir)
	times, err := timeSyncs(ctx, dir)
	switch {
	case os.IsPermission(err):
		c.add(Skipped, "no permission to write in "+dir, "run dfs doctor as root, or as the node's user")
		return
	case os.IsNotExist(err):
		c.add(Problem, "the data directory "+dir+" does not exist", "mount its disk, or name a directory on that disk with --data")
		return
	case err != nil:
		c.add(Problem, fmt.Sprintf("cannot write in %s: %v", dir, err), "check that it is a directory, its free space (df), and dmesg")
		return
	}
	judgeSyncs(c, dir, times)
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) == nil && unfitTypes[uint32(fs.Type)] != "" {
		c.add(Warning, dir+" is on "+unfitTypes[uint32(fs.Type)], "keep a node's data on a local disk with ext4 or XFS")
	}
}

// timeSyncs appends blocks durably, as the log does. The file has no name, so no way of ending leaves it behind.
func timeSyncs(ctx context.Context, dir string) (times []time.Duration, err error) {
	f, err := os.OpenFile(dir, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err != nil { // some file systems lack O_TMPFILE
		if f, err = os.CreateTemp(dir, ".doctor-*"); err != nil {
			return nil, err
		}
		err = os.Remove(f.Name())
	}
	defer f.Close()
	block := make([]byte, 4096)
	_, _ = rand.Read(block) // documented never to fail
	for begun := time.Now(); err == nil; {
		start := time.Now()
		if _, err = f.Write(block); err == nil {
			err = unix.Fdatasync(int(f.Fd()))
		}
		times = append(times, time.Since(start))
		if len(times) == syncsMax || time.Since(begun) > syncTimeMax || ctx.Err() != nil {
			break
		}
	}
	return times, err
}

func judgeSyncs(c check, dir string, times []time.Duration) {
	slices.Sort(times)
	median := times[len(times)/2]
	text := fmt.Sprintf("a sync of 4 KiB in %s takes %v (median of %d, slowest %v)",
		dir, rounded(median), len(times), rounded(times[len(times)-1]))
	next := "every commit waits for such a sync: look for other load (iostat -x), or move the data to an SSD; " +
		"if it is encrypted, see " + manual.Place{Guide: "encryption.md", Section: "Move a store"}.String()
	switch {
	case median >= tooSlowSync:
		c.add(Problem, text, next)
	case median >= slowSync:
		c.add(Warning, text, next)
	default:
		c.add(OK, text, "")
	}
}
