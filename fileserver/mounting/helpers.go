package mounting

import (
	"os"
	"path/filepath"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
)

// HelperDir is where mount(8) and umount(8) look for the helper of a file system type.
const HelperDir = "/sbin"

const umountHelper = "umount.fuse.dfs"

// The names by which mount(8) and umount(8) call dfs. The first is for the type in fstab. The others are for the types in
// the mount table, which a remount and an unmount go by.
var (
	MountHelpers  = []string{"mount.dfs", "mount.fuse.dfs", "mount.fuseblk.dfs"}
	UmountHelpers = []string{"umount.dfs", umountHelper, "umount.fuseblk.dfs"}
)

// InstallHelpers makes every helper name in dir a symbolic link to program, and returns the links. It replaces symbolic
// links. If another kind of file has one of the names, it changes nothing.
func InstallHelpers(dir, program string) ([]string, error) {
	links, err := helperLinks(dir)
	if err != nil {
		return nil, err
	}
	for _, link := range links {
		if err := replaceLink(link, program); err != nil {
			return nil, helperError(dir, err)
		}
	}
	return links, nil
}

// replaceLink makes a symbolic link by a rename, so that an unmount at the same moment still finds a helper.
func replaceLink(link, target string) error {
	temporary := link + ".new"
	if err := os.Remove(temporary); err != nil && !os.IsNotExist(err) {
		return err
	}
	if err := os.Symlink(target, temporary); err != nil {
		return err
	}
	return os.Rename(temporary, link)
}

// RemoveHelpers removes the links that InstallHelpers has made in dir, and returns them.
func RemoveHelpers(dir string) (removed []string, err error) {
	links, err := helperLinks(dir)
	if err != nil {
		return nil, err
	}
	for _, link := range links {
		if err := os.Remove(link); err == nil {
			removed = append(removed, link)
		} else if !os.IsNotExist(err) {
			return removed, helperError(dir, err)
		}
	}
	return removed, nil
}

// helperLinks returns the helpers' paths in dir, after checking that each is missing or a symbolic link.
func helperLinks(dir string) (links []string, err error) {
	for _, name := range slices.Concat(MountHelpers, UmountHelpers) {
		link := filepath.Join(dir, name)
		if info, err := os.Lstat(link); err == nil && info.Mode().Type() != os.ModeSymlink {
			return nil, errors.New(errors.KindExist, "%s exists and is not a symbolic link: move it away first", link)
		}
		links = append(links, link)
	}
	return links, nil
}

func helperError(dir string, err error) error {
	if os.IsPermission(err) {
		return errors.New(errors.KindPermission, "no permission to change %s: run this command as root", dir)
	}
	return errors.New(errors.KindOf(err), "cannot change the helper links in %s: %w", dir, err)
}

// umountHelperInstalled reports whether umount(8) will find its helper. The directories are libmount's FS_SEARCH_PATH.
func umountHelperInstalled() bool {
	return slices.ContainsFunc([]string{HelperDir, HelperDir + "/fs.d", HelperDir + "/fs"}, func(dir string) bool {
		return hostfile.Exists(filepath.Join(dir, umountHelper))
	})
}
