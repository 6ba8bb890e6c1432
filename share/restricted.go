package share

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/posixclient"
)

// ErrWouldOpen is the error of MoveWithoutOpening for a move that it refuses.
var ErrWouldOpen = fmt.Errorf("a copy across the border of a quota would be open to the household: %w", syscall.EACCES)

// MoveWithoutOpening is a Move that replaces nothing, and gives nothing a new reader. A rename keeps the permissions.
// But the nodes open a copy in the shared folder to the household, as they do with all that an account creates there.
func (d HiddenDir) MoveWithoutOpening(ctx context.Context, from, to string) error {
	files, paths, err := d.confine(from, to)
	if err != nil {
		return err
	}
	if err := files.Rename2(paths[0], paths[1], posixclient.RenameNoReplace); !errors.Is(err, syscall.EXDEV) {
		return err
	}
	isReachable, err := d.user.othersMayEnter(path.Dir(to))
	if err == nil && isReachable {
		err = checkUnrestricted(files.WithContext(ctx), paths[0])
	}
	if err != nil {
		return err
	}
	return d.Move(ctx, from, to, posixclient.RenameNoReplace)
}

// TopForCopy is TopFor for a copy of a file, which the nodes would open to the household in the shared folder.
func (u *User) TopForCopy(name string) (string, error) {
	if err := checkUnrestricted(u.Files, name); errors.Is(err, ErrWouldOpen) {
		return u.Home(), nil
	} else if err != nil {
		return "", err
	}
	return u.TopFor(path.Dir(name))
}

// othersMayEnter reports whether dir lies in the shared folder, and below no directory that admits only its owner.
func (u *User) othersMayEnter(dir string) (bool, error) {
	dir, err := RealPath(u.Files, dir)
	if err != nil || !strings.HasPrefix(dir+"/", SharedTop+"/") {
		return false, err
	}
	for ; dir != "/"; dir = path.Dir(dir) {
		if info, err := u.Files.Lstat(dir); err != nil || info.Mode()&0o011 == 0 {
			return false, err
		}
	}
	return true, nil
}

// checkClosedIfMissing returns EACCES if dir is missing, and others may enter its deepest existing ancestor.
func (u *User) checkClosedIfMissing(dir string) error {
	if _, err := u.Files.Stat(dir); !errors.Is(err, os.ErrNotExist) || dir == "/" {
		return err
	}
	isReachable, err := u.othersMayEnter(path.Dir(dir))
	switch {
	case errors.Is(err, os.ErrNotExist):
		return u.checkClosedIfMissing(path.Dir(dir))
	case isReachable:
		return syscall.EACCES
	}
	return err
}

// checkUnrestricted returns ErrWouldOpen unless the whole household can read a name and all below it.
func checkUnrestricted(files *posixclient.Client, name string) error {
	info, err := files.Lstat(name)
	if err != nil || info.Mode().Type() == os.ModeSymlink {
		return err
	}
	if !modeLetsHouseholdRead(info) {
		return ErrWouldOpen
	}
	if _, err := files.Lgetxattr(name, layout.XattrACLAccess); err == nil { // the mode shows only the ACL's mask
		return ErrWouldOpen
	} else if !errors.Is(err, syscall.ENODATA) {
		return err
	}
	if !info.IsDir() {
		return nil
	}
	return OneIdentity(files).ReadPages(files, name, sharedPage, func(page []os.FileInfo) error {
		for _, entry := range page {
			if err := checkUnrestricted(files, path.Join(name, entry.Name())); err != nil {
				return err
			}
		}
		return nil
	})
}

func modeLetsHouseholdRead(info os.FileInfo) bool {
	needed := os.FileMode(0o004)
	if info.IsDir() {
		needed = 0o005
	}
	if stat, _ := posixclient.StatOf(info); stat.GID == account.SharedGID {
		needed <<= 3
	}
	return info.Mode()&needed == needed
}
