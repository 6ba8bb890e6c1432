package share

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"syscall"
	"time"

	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/vocab/feed"
	"dfs/posixclient"
)

// HiddenKind is the beginning of a hidden directory's name, which ends with a number: the account's uid in a home, and
// the household's gid in the shared folder.
type HiddenKind string

// The kinds of hidden directories.
const (
	Trash   HiddenKind = ".Trash-" // as freedesktop.org names it
	Uploads HiddenKind = ".dfs-uploads-"
)

// UnfinishedPrefix begins the name of an unfinished upload. ReadDir shows such a name nowhere, because all accounts can
// open the hidden directories of the shared folder.
const UnfinishedPrefix = feed.UnfinishedPrefix

// ViewerMark and a uid end the key of an entry of the shared folder's trash that only this account may find. ReadDir
// shows such a name nowhere, and the rest of the key is random.
const ViewerMark = ".dfs-for-"

// SharedTop is the path of the shared folder.
const SharedTop = "/" + account.Shared

var (
	hiddenName = regexp.MustCompile(`^(?:\.Trash-|\.dfs-uploads-)(\d+)$`)
	topPath    = regexp.MustCompile(`^(/\.dfs/[^/]+/[^/]+)?/[^/]+$`)
)

// ErrHiddenNameTaken is the error for a hidden directory's name that somebody has used for something else.
var ErrHiddenNameTaken = errors.New("is not a directory of this account; rename it over SFTP")

// HiddenDir is a directory that the page keeps in a top folder, which is a home or the shared folder. It counts against
// that folder's quota. The listings of accounts leave it out.
type HiddenDir struct {
	Top   string
	Files *posixclient.Client // has the hidden directory as its root

	user *User
	name string
	top  *posixclient.Client // has the top folder as its root
}

// Home returns the path of the account's home.
func (u *User) Home() string { return "/" + u.Account }

// Tops returns the top folders in which the account keeps hidden directories.
func (u *User) Tops() []string { return []string{u.Home(), SharedTop} }

// MarkFor returns the ViewerMark of a file's owner. If no home is that owner's, it returns the account's own.
func (u *User) MarkFor(file os.FileInfo) (string, error) {
	if u.Owns(file) {
		return u.OwnMark(), nil
	}
	owner, _ := posixclient.StatOf(file)
	mark := u.OwnMark()
	err := OneIdentity(u.Files).ReadPages(u.Files, "/", sharedPage, func(tops []os.FileInfo) error {
		for _, top := range tops {
			if home, _ := posixclient.StatOf(top); home.UID == owner.UID && home.UID != 0 {
				mark = fmt.Sprint(ViewerMark, home.UID)
			}
		}
		return nil
	})
	return mark, err
}

// OwnMark returns the account's ViewerMark.
func (u *User) OwnMark() string { return fmt.Sprint(ViewerMark, u.uid) }

// NodeTime reads the clock that stamps the account's files. A chown that keeps the owner sets the home's ctime, and needs
// no room.
func (u *User) NodeTime() (time.Time, error) {
	if err := u.Files.Chown(u.Home(), int(u.uid), -1); err != nil {
		return time.Time{}, err
	}
	info, err := u.Files.Stat(u.Home())
	if err != nil {
		return time.Time{}, err
	}
	stat, _ := posixclient.StatOf(info)
	return stat.Ctime, nil
}

// TopFor returns the top folder whose hidden directories may hold the entries of dir. That is the shared folder if the
// whole household can list and change dir, and else the home. So no entry gains a reader. dir has no symbolic links.
// A missing directory counts as open.
func (u *User) TopFor(dir string) (string, error) {
	if !strings.HasPrefix(dir+"/", SharedTop+"/") {
		return u.Home(), nil
	}
	for ; dir != "/"; dir = path.Dir(dir) {
		info, err := u.Files.Lstat(dir)
		if errors.Is(err, os.ErrNotExist) {
			continue
		} else if err != nil {
			return "", err
		}
		if isOpen, err := u.isOpenToHousehold(dir, info); err != nil || !isOpen {
			return u.Home(), err
		}
	}
	return SharedTop, nil
}

// isOpenToHousehold takes an ACL for a restriction, because the mode then shows only the ACL's mask.
func (u *User) isOpenToHousehold(dir string, info os.FileInfo) (bool, error) {
	stat, _ := posixclient.StatOf(info)
	if stat.GID != account.SharedGID || info.Mode()&(0o070|os.ModeSticky) != 0o070 {
		return false, nil
	}
	_, err := u.Files.Lgetxattr(dir, layout.XattrACLAccess)
	if errors.Is(err, syscall.ENODATA) {
		return true, nil
	}
	return false, err
}

// MakeHidden is OpenHidden, but makes a missing directory.
func (u *User) MakeHidden(top string, kind HiddenKind) (HiddenDir, error) {
	d, err := u.OpenHidden(top, kind)
	if !errors.Is(err, os.ErrNotExist) {
		return d, err
	}
	if err := u.Files.Mkdir(path.Join(top, u.hiddenName(top, kind)), 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return HiddenDir{}, err
	}
	return u.OpenHidden(top, kind)
}

func (u *User) hiddenName(top string, kind HiddenKind) string {
	if top == SharedTop {
		return fmt.Sprint(kind, account.SharedGID)
	}
	return fmt.Sprint(kind, u.uid)
}

// IsInHiddenDir reports whether a path without symbolic links is one of the account's hidden directories, or lies in one.
func (u *User) IsInHiddenDir(name string) bool {
	for _, top := range u.Tops() {
		for _, kind := range []HiddenKind{Trash, Uploads} {
			if strings.HasPrefix(name+"/", path.Join(top, u.hiddenName(top, kind))+"/") {
				return true
			}
		}
	}
	return false
}

// OpenHidden opens a hidden directory of one of Tops. In a home, it closes a directory that a chmod -R has opened to others.
func (u *User) OpenHidden(top string, kind HiddenKind) (d HiddenDir, err error) {
	d = HiddenDir{Top: top, user: u, name: u.hiddenName(top, kind)}
	if d.top, err = u.Files.WithRoot(top); err != nil {
		return HiddenDir{}, err
	}
	info, err := d.top.Lstat(d.name)
	if err != nil {
		return HiddenDir{}, err
	}
	stat, _ := posixclient.StatOf(info)
	isInHome := top != SharedTop
	if !info.IsDir() || isInHome && stat.UID != u.uid {
		return HiddenDir{}, fmt.Errorf("%s %w", d.Path(), ErrHiddenNameTaken)
	}
	if isInHome && info.Mode().Perm()&0o077 != 0 {
		if err := d.top.Chmod(d.name, 0o700); err != nil {
			return HiddenDir{}, err
		}
	}
	d.Files, err = d.top.WithRoot(d.name)
	return d, err
}

// Path returns the hidden directory's path in the share.
func (d HiddenDir) Path() string { return path.Join(d.Top, d.name) }

// confine returns the client for changes between the hidden directory and the rest of the share, and the paths for that
// client. Every account can change the hidden directories of the shared folder. So there, neither a path nor a symbolic
// link may lead out of that folder.
func (d HiddenDir) confine(paths ...string) (*posixclient.Client, []string, error) {
	if d.Top != SharedTop {
		return d.user.Files, paths, nil
	}
	confined := make([]string, len(paths))
	for i, name := range paths {
		if !strings.HasPrefix(name+"/", SharedTop+"/") {
			return nil, nil, syscall.EACCES
		}
		confined[i] = path.Join("/", strings.TrimPrefix(name, SharedTop))
	}
	return d.top, confined, nil
}

// Move is Mover.Move between two paths of the share, of which one lies in the hidden directory. Unlike User.Move, it does
// not widen permissions: a home's hidden directories serve only those parts of the shared folder that are restricted.
func (d HiddenDir) Move(ctx context.Context, from, to string, flags uint32) error {
	files, paths, err := d.confine(from, to)
	if err != nil {
		return err
	}
	return d.user.mover.Move(ctx, files, paths[0], paths[1], flags)
}

// Link is Move for a hard link.
func (d HiddenDir) Link(from, to string) error {
	files, paths, err := d.confine(from, to)
	if err != nil {
		return err
	}
	return files.Link(paths[0], paths[1])
}

// Exchange is Move for an exchange of two files, which never copies.
func (d HiddenDir) Exchange(a, b string) error {
	files, paths, err := d.confine(a, b)
	if err != nil {
		return err
	}
	return files.Rename2(paths[0], paths[1], posixclient.RenameExchange)
}

// MkdirAll makes the directories of a destination for Move. A missing one may have kept others out, so it becomes
// private. The nodes open it in the shared folder, so a home's hidden directory makes none where others could enter it.
func (d HiddenDir) MkdirAll(dir string) error {
	files, paths, err := d.confine(dir)
	if err != nil {
		return err
	}
	if d.Top != SharedTop {
		if err := d.user.checkClosedIfMissing(path.Clean(dir)); err != nil {
			return err
		}
	}
	return files.MkdirAll(paths[0], 0o700)
}

// hides reports whether an account's listing of dir leaves out a name. A trash with another number, such as that of a
// copied drive, stays visible, because the page neither shows nor empties it.
func (u *User) hides(dir *posixclient.File, name string) (bool, error) {
	if u.IsAccount() && strings.Contains(name, ViewerMark) {
		return true, nil
	}
	if !u.IsAccount() || !strings.HasPrefix(name, ".") {
		return false, nil
	}
	match := hiddenName.FindStringSubmatch(name)
	if match == nil {
		return strings.HasPrefix(name, UnfinishedPrefix), nil
	}
	resolved, err := RealPath(u.Files, dir.Name())
	if err != nil || !topPath.MatchString(resolved) {
		return false, err
	}
	if path.Base(resolved) == account.Shared {
		return match[1] == fmt.Sprint(account.SharedGID), nil
	}
	home, err := dir.Stat()
	if err != nil {
		return false, err
	}
	stat, _ := posixclient.StatOf(home)
	return match[1] == fmt.Sprint(stat.UID), nil
}
