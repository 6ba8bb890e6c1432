package mountpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"dfs/fileserver/mounting"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/fstab"
)

// LinksDir has a symbolic link to each directory that Protect has made immutable. It is not below /var/lib/dfs, where
// the node's disk may be mounted later.
const LinksDir = "/var/lib/dfs-mount-points"

// Protect makes the bare directory of each listed point immutable, and undoes that for points that are listed no more.
// It creates missing directories. One with files stays writable, so that its owner can move them. One that somebody
// else has made immutable stays so.
//
// A link in linksDir is durable before its directory becomes immutable, so a crash makes Protect forget none.
func Protect(linksDir string, list func() []Point) error {
	if err := os.MkdirAll(linksDir, 0o755); err != nil {
		return err
	}
	lock, err := os.OpenFile(filepath.Join(linksDir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return &os.PathError{Op: "flock", Path: lock.Name(), Err: err}
	}
	for { // systemd starts no second run for a change during this one
		points := list()
		err := links(linksDir).apply(points)
		if slices.Equal(points, list()) {
			return err
		}
	}
}

// links is a directory such as LinksDir.
type links string

func (l links) to(dir string) string { return filepath.Join(string(l), mounting.FileName(dir, "")) }

func (l links) apply(points []Point) error {
	points = slices.DeleteFunc(slices.Clone(points), func(p Point) bool { return p.ByUsers })
	entries, failures := os.ReadDir(string(l))
	for _, entry := range entries {
		dir, err := os.Readlink(filepath.Join(string(l), entry.Name()))
		if err != nil || includes(points, dir) || lacksDisk(dir) {
			continue
		}
		if err := l.release(dir); err != nil {
			failures = errors.Join(failures, fmt.Errorf("cannot make the former mount point %s writable: %w", dir, err))
		}
	}
	for _, p := range points {
		if lacksDisk(p.Dir) {
			continue
		}
		if err := l.protect(p.Dir); err != nil {
			failures = errors.Join(failures, fmt.Errorf("cannot make the mount point %s immutable: %w", p.Dir, err))
		}
	}
	return failures
}

// lacksDisk reports whether dir belongs on a file system that is not mounted yet.
func lacksDisk(dir string) bool { return fstab.Review(fstab.SystemFile, filepath.Dir(dir)) != nil }

func (l links) protect(dir string) error {
	bare, err := openBare(dir)
	if errors.Is(err, unix.ENOENT) {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		bare, err = openBare(dir)
	}
	if err != nil {
		return err
	}
	defer bare.Close()
	switch stray, err := bare.anyName(); {
	case err != nil:
		return err
	case stray != "":
		return l.release(dir)
	case bare.isImmutable():
		return nil
	}
	if err := os.Symlink(dir, l.to(dir)); err != nil && !os.IsExist(err) {
		return err
	}
	if err := durable.SyncDir(string(l)); err != nil {
		return err
	}
	return bare.setImmutable(true)
}

func (l links) release(dir string) error {
	if _, err := os.Lstat(l.to(dir)); os.IsNotExist(err) {
		return nil
	}
	bare, err := openBare(dir)
	switch {
	case errors.Is(err, unix.ENOENT), errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.ELOOP): // it is gone
		return os.Remove(l.to(dir))
	case err != nil:
		return err
	}
	defer bare.Close()
	if bare.isImmutable() {
		if err := bare.setImmutable(false); err != nil {
			return err
		}
	}
	return os.Remove(l.to(dir))
}
