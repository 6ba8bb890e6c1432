package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"dfs/blockstore"
	"dfs/fs/fsimage"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/flow"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/wire/snapshotpb"
)

// Runs is the cluster's record of runs into directories; see maintenance.BackupRuns.
type Runs interface {
	Last(ctx context.Context, place string) (*snapshotpb.BackupRun, error)
	Record(ctx context.Context, run *snapshotpb.BackupRun) error
}

// Location says where a backup directory is, in the terms of snapshotpb.BackupRun.
type Location struct{ place, mountPoint string }

// Locate works whether or not dir exists.
func Locate(dir string) (Location, error) {
	host, err := os.Hostname()
	if err != nil {
		return Location{}, err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return Location{}, err
	}
	return Location{
		place:      fmt.Sprintf("%x", sha256.Sum256([]byte(host+":"+dir))),
		mountPoint: fmt.Sprintf("%.255s", escape.Name(fstab.MountPointOf(dir))),
	}, nil
}

// removableDirs hold the mount points of disks that fstab need not list.
var removableDirs = []string{"/mnt", "/media", "/run/media"}

// CheckMounted refuses a place for a new repository whose disk seems not to be mounted.
func CheckMounted(dir string) error {
	const remedy = "To back up there anyway, add --no-mount-check"
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	for _, path := range []string{dir, nearestExisting(dir)} {
		if u := fstab.Review(fstab.SystemFile, path); u != nil {
			return errors.New(errors.KindNoDevice, "%s; run: %s. %s", u.Cause, u.Command, remedy)
		}
	}
	for _, top := range removableDirs {
		if strings.HasPrefix(dir, top+"/") && fstab.MountPointOf(dir) == fstab.MountPointOf(filepath.Dir(top)) {
			return errors.New(errors.KindNoDevice, "%s is on the system's disk: mount its own disk first. %s", dir, remedy)
		}
	}
	return nil
}

// nearestExisting returns an absolute path, or its nearest parent that exists, without symbolic links.
func nearestExisting(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil && path != "/" {
		return nearestExisting(filepath.Dir(path))
	}
	return resolved
}

// Check refuses a dir without a repository if it held one, or if it was on another mount point in its last run.
// Both happen when a disk is not mounted. moved says that the change is intended.
func (l Location) Check(ctx context.Context, runs Runs, dir string, moved bool) error {
	if err := l.checkMark(dir, moved); err != nil || moved {
		return err
	}
	was, err := lastMountPoint(ctx, runs, l.place)
	return cmp.Or(err, l.checkMountPoint(dir, was))
}

// CheckChain refuses a chain that was on another mount point in its last run. The place may have held a repository
// meanwhile, because disks take turns, and each gets its repository in its own run.
func (l Location) CheckChain(ctx context.Context, runs Runs, dir string) error {
	was, err := lastMountPoint(ctx, runs, l.place)
	return cmp.Or(err, l.checkMountPoint(dir, strings.TrimSuffix(was, heldRepository)))
}

func (l Location) checkMountPoint(dir, was string) error {
	if was == "" || was == l.mountPoint {
		return nil
	}
	return errors.New(errors.KindForeign, "%s was on the mount point %s last time, and is now on %s; "+
		"mount its disk, or add --moved if the change is intended", dir, was, l.mountPoint)
}

// lastMountPoint returns the mount point of the last run into a place, or "" if the cluster has recorded none.
func lastMountPoint(ctx context.Context, runs Runs, place string) (string, error) {
	last, err := lastRun(ctx, runs, place)
	return last.GetMountPoint(), err
}

func lastRun(ctx context.Context, runs Runs, place string) (*snapshotpb.BackupRun, error) {
	return flow.Fetch(ctx, func(ctx context.Context) (*snapshotpb.BackupRun, error) { return runs.Last(ctx, place) })
}

func record(ctx context.Context, runs Runs, run *snapshotpb.BackupRun, to flow.Reporter) {
	err := flow.Bounded(ctx, func(ctx context.Context) error { return runs.Record(ctx, run) })
	if err != nil && ctx.Err() == nil {
		to.Noticef("warning: the cluster has not recorded this run, so dfs status may be wrong about it: %v", err)
	}
}

// Holds reports whether a small file with random content is stored in the cluster, as of log index minIndex or later.
// A mount shows the cluster's inode numbers. So the test is whether the inode with the file's number has that content.
func (c Cluster) Holds(ctx context.Context, path string, minIndex uint64) bool {
	var disk unix.Statfs_t
	var file unix.Stat_t
	if unix.Statfs(path, &disk) != nil || disk.Type != unix.FUSE_SUPER_MAGIC ||
		unix.Stat(path, &file) != nil || file.Ino >= blockstore.InodeMax {
		return false
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return false
	}
	in, _ := fsimage.OfCluster(c.Reader.At(blockstore.Live), minIndex).Inode(ctx, file.Ino) // nil after an error
	return in != nil && bytes.Equal(in.Inline, content)
}
