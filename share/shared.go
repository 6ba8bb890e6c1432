package share

import (
	"cmp"
	"errors"
	"os"
	"path"
	"strings"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/posixclient"
)

// sharedPage is the number of a directory's entries that a walk holds at once.
const sharedPage = 256

// parentOf does not clean the path, because ".." may follow a symbolic link.
func parentOf(name string) string {
	dir, _ := path.Split(strings.TrimRight(name, "/"))
	return "/" + dir
}

// isShared reports whether dir has the household's group, and lies in the shared folder.
func (u *User) isShared(dir string) (bool, error) {
	info, err := u.Files.Stat(dir)
	if err != nil {
		return false, err
	}
	if stat, _ := posixclient.StatOf(info); stat.GID != account.SharedGID {
		return false, nil
	}
	resolved, err := RealPath(u.Files, dir)
	return strings.HasPrefix(resolved+"/", "/"+account.Shared+"/"), err
}

// widenIfArrived gives a renamed or linked tree the permissions that the nodes give to what an account creates in the
// shared folder. A rename within that folder needs no walk.
func (u *User) widenIfArrived(from, to string) error {
	if parentOf(from) == parentOf(to) {
		return nil
	}
	if isShared, err := u.isShared(parentOf(to)); err != nil || !isShared {
		return err
	}
	if wasShared, _ := u.isShared(parentOf(from)); wasShared { // after an error, a walk does no harm
		return nil
	}
	arrived, err := pin(u.Files, to)
	if err != nil {
		return err
	}
	info, err := arrived.dir.Lstat(arrived.name)
	if err != nil {
		return err
	}
	return u.widen(arrived.dir, info)
}

// widen changes an entry of parent, and all below it that the account owns. Each directory is the root of a client of
// its own, so a symbolic link that another account swaps in cannot lead the walk into a home.
func (u *User) widen(parent *posixclient.Client, entry os.FileInfo) error {
	var below error
	if entry.IsDir() {
		below = u.widenEntries(parent, entry.Name())
	}
	stat, _ := posixclient.StatOf(entry)
	if stat.UID != u.uid || !entry.IsDir() && !entry.Mode().IsRegular() {
		return below
	}
	return cmp.Or(below, widenOne(parent, entry, stat.GID))
}

// widenEntries goes on after an entry that fails for a reason of its own.
func (u *User) widenEntries(parent *posixclient.Client, name string) error {
	dir, err := parent.WithRoot(name)
	if err != nil {
		return err
	}
	var first error
	err = u.ReadPages(dir, "/", sharedPage, func(page []os.FileInfo) error {
		for _, entry := range page {
			err := u.widen(dir, entry)
			if err != nil && !concernsOneFile(err) && !errors.Is(err, os.ErrNotExist) {
				return err
			}
			first = cmp.Or(first, err)
		}
		return nil
	})
	return cmp.Or(err, first)
}

// widenOne sets the group first. The nodes then widen each mode and ACL that the account sets.
func widenOne(parent *posixclient.Client, entry os.FileInfo, gid uint32) error {
	name := entry.Name()
	if gid != account.SharedGID {
		if err := parent.Lchown(name, -1, account.SharedGID); err != nil {
			return err
		}
	}
	acl, err := parent.Lgetxattr(name, layout.XattrACLAccess)
	if err == nil {
		err = parent.Lsetxattr(name, layout.XattrACLAccess, acl, 0)
	}
	if err != nil && !errors.Is(err, syscall.ENODATA) {
		return err
	}
	if !entry.IsDir() {
		if entry.Mode()&0o660 == 0o660 {
			return nil
		}
		return parent.Chmod(name, entry.Mode().Perm())
	}
	if err := parent.Lsetxattr(name, layout.XattrACLDefault, account.SharedACL(), 0); err != nil {
		return err
	}
	return parent.Chmod(name, entry.Mode())
}
