package devcluster

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"dfs/fileserver/mounting"
	"dfs/fuse"
	"dfs/internal/base/errors"
)

// AddMount prepares dir for an extra mount of the cluster in data, and records dir for Stop.
// The caller starts the mount.
func AddMount(data, dir string) (*State, error) {
	state, err := readState(data)
	if err != nil {
		return nil, errors.New(errors.KindNotExist, "no dev cluster in %s (%w); start one first: dfs dev --data %s", data, err, data)
	}
	if state.copied {
		return nil, errors.New(errors.KindNotExist,
			"%s was copied or moved, and has not been started since: start it first: dfs dev --data %s", data, data)
	}
	if err := prepareMountPoint(dir); err != nil {
		return nil, err
	}
	// A user who may not write to data can still mount, and then has to unmount by hand.
	_ = state.recordMount(dir)
	return state, nil
}

func (s *State) mountsDir() string { return filepath.Join(s.data, "mounts") }

func (s *State) recordMount(dir string) error {
	if err := os.MkdirAll(s.mountsDir(), 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.mountsDir(), mounting.EscapePath(dir)), []byte(dir+"\n"), 0o644)
}

// extraMount is a mount point that AddMount recorded, and the path of its record.
type extraMount struct{ dir, record string }

func (s *State) extraMounts() (mounts []extraMount) {
	if s.copied {
		return nil
	}
	files, _ := os.ReadDir(s.mountsDir()) // missing until the first extra mount
	for _, f := range files {
		record := filepath.Join(s.mountsDir(), f.Name())
		if b, err := os.ReadFile(record); err == nil {
			mounts = append(mounts, extraMount{strings.TrimSuffix(string(b), "\n"), record})
		}
	}
	return mounts
}

func prepareMountPoint(dir string) error {
	if err := detachDead(dir); err != nil {
		return err
	}
	if fuse.Mounted(dir) {
		return errors.New(errors.KindBusy, "%s is already a dfs mount; unmount it first (dfs umount %s)", dir, dir)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return errors.New(errors.KindOf(err), "the mount point %s cannot be made: %w", dir, err)
	}
	return nil
}

// detachDead detaches a dfs mount at dir whose process has ended. It asks with statfs, since stat may be served from
// the kernel's cache.
func detachDead(dir string) error {
	if !fuse.Mounted(dir) {
		return nil
	}
	if err := syscall.Statfs(dir, new(syscall.Statfs_t)); err == syscall.ENOTCONN || err == syscall.ECONNABORTED {
		return fuse.Unmount(dir, true)
	}
	return nil
}
