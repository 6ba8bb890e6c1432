package accounts

import (
	"context"
	"fmt"
	"path"
	"syscall"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
)

var superuser = &fs.Caller{}

// homes is the directory account.Root.
type homes struct {
	files   fs.FileSystem
	dir     fs.Ino // 0 while it is missing
	entries map[string]fs.Attr
}

func isDir(a fs.Attr) bool { return a.Mode&syscall.S_IFMT == syscall.S_IFDIR }

func readHomes(ctx context.Context, files fs.FileSystem) (*homes, error) {
	h := &homes{files: files, entries: map[string]fs.Attr{}}
	root, err := files.Lookup(ctx, superuser, fs.RootIno, path.Base(account.Root))
	switch {
	case errors.Is(err, errors.KindNotExist):
		return h, nil
	case err != nil:
		return nil, err
	case !isDir(root.Attr):
		return nil, errors.New(errors.KindNotDir, "%s in dfs is not a directory: rename it first", account.Root)
	}
	h.dir = root.Attr.Ino
	open, err := files.OpenDir(ctx, superuser, h.dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = files.ReleaseDir(ctx, open) }()
	return h, files.ReadDir(ctx, open, 0, true, func(e fs.DirEntry) bool {
		if e.Entry != nil {
			h.entries[e.Name] = e.Entry.Attr
		}
		return true
	})
}

// otherSpelling returns an entry that differs from name only in case, or "".
func (h *homes) otherSpelling(name string) string {
	for other := range h.entries {
		if other != name && account.ID(other) == account.ID(name) {
			return other
		}
	}
	return ""
}

func (h *homes) highestAutomaticUID() (highest uint32) {
	for _, attr := range h.entries {
		if account.IsAutomatic(attr.UID) {
			highest = max(highest, attr.UID)
		}
	}
	return highest
}

// make makes the folders that are missing, and leaves the others as they are.
func (h *homes) make(ctx context.Context, a account.Account) error {
	if h.dir == 0 {
		root, err := h.makeDir(ctx, fs.RootIno, path.Base(account.Root), folder{mode: 0o755})
		if err != nil {
			return err
		}
		h.dir = root.Ino
	}
	for name, f := range map[string]folder{
		account.Shared: {gid: account.SharedGID, mode: syscall.S_ISGID | 0o770, defaultACL: account.SharedACL()},
		a.Name:         {uid: a.UID, gid: a.GID, mode: 0o700},
	} {
		if _, exists := h.entries[name]; exists {
			continue
		}
		attr, err := h.makeDir(ctx, h.dir, name, f)
		if err != nil {
			return err
		}
		h.entries[name] = attr
	}
	return nil
}

// folder describes a directory to make.
type folder struct {
	uid, gid, mode uint32
	defaultACL     []byte
}

// makeDir gives the directory its name last, so that a crash leaves no folder with the wrong permissions.
func (h *homes) makeDir(ctx context.Context, parent fs.Ino, name string, f folder) (fs.Attr, error) {
	const temporary = ".dfs-new-home"
	if err := h.files.Rmdir(ctx, superuser, parent, temporary); err != nil && !errors.Is(err, errors.KindNotExist) {
		return fs.Attr{}, errors.New(errors.KindOf(err), "removing %s, which an earlier attempt has left: %w", temporary, err)
	}
	e, err := h.files.Mkdir(ctx, superuser, parent, temporary, 0o700)
	if err != nil {
		return fs.Attr{}, errors.New(errors.KindOf(err), "making the folder %s: %w", name, err)
	}
	dir := e.Attr.Ino
	for _, inherited := range []string{layout.XattrACLAccess, layout.XattrACLDefault} {
		if err := h.files.RemoveXattr(ctx, superuser, dir, inherited); err != nil && !errors.Is(err, errors.KindNoAttr) {
			return fs.Attr{}, err
		}
	}
	if f.defaultACL != nil {
		if err := h.files.SetXattr(ctx, superuser, dir, layout.XattrACLDefault, f.defaultACL, 0); err != nil {
			return fs.Attr{}, err
		}
	}
	if e, err = h.files.SetAttr(ctx, superuser, dir, 0, fs.SetAttr{UID: &f.uid, GID: &f.gid, Mode: &f.mode}); err != nil {
		return fs.Attr{}, err
	}
	const noReplace = 1
	return e.Attr, h.files.Rename(ctx, superuser, parent, temporary, parent, name, noReplace)
}

// warnings names the permissions of existing folders that keep the account from working as intended.
func (h *homes) warnings(ctx context.Context, a account.Account) (list []string) {
	id := a.Identity()
	user := &fs.Caller{UID: id.UID, GID: id.GID, Groups: id.Groups, Check: true}
	may := func(mask uint32) bool { return h.files.Access(ctx, user, h.dir, mask) == nil }
	warn := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	switch {
	case !may(layout.MayRead | layout.MayExec):
		warn("%s may not open %s, so logins will show no files: give it the mode 755", a.Name, account.Root)
	case may(layout.MayWrite):
		warn("%s may change %s on a mount, and so perhaps rename other homes: give it to root, with the mode 755", a.Name, account.Root)
	}
	if mode := h.entries[a.Name].Mode; mode&0o077 != 0 {
		warn("%s has the mode %o, so others may see its files on a mount: 700 makes it private", account.Home(a.Name), mode&0o777)
	}
	const common = syscall.S_ISGID | 0o070
	if s := h.entries[account.Shared]; !isDir(s) || s.GID != account.SharedGID || s.Mode&common != common {
		warn("%s is not a folder with the group %d and the mode 2770, so accounts may be unable to share it",
			account.Home(account.Shared), account.SharedGID)
	}
	return list
}
