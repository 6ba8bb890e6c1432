package filerpc

import (
	"context"
	"fmt"
	"syscall"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

// seal is what the node stores in account.SealXattr, which no user can read or write. The shared folder's trash is open
// to the household, so only its mode can hide an old version from the users of mounts. The account that has replaced a
// file need not own it, so the node changes that mode as root. A request can commit only one change, which is that one.
type seal struct {
	mode           uint32 // before the seal
	viewer, undoer uint32 // may remove the seal, as the owner may
	name           string // under another name, the seal is void: the file has left the trash without a share
}

const sealFormat = "%o %d %d %q"

// sealOf returns false if the request's file has no valid seal.
func (h household) sealOf(ctx context.Context, ino fs.Ino) (s seal, isSealed bool, _ error) {
	stored, err := h.GetXattr(ctx, superuser, ino, account.SealXattr)
	if err != nil && !errors.Is(err, errors.KindNoAttr) {
		return seal{}, false, err
	}
	_, err = fmt.Sscanf(string(stored), sealFormat, &s.mode, &s.viewer, &s.undoer, &s.name)
	return s, err == nil && s.name == h.name, nil
}

// removableEntry returns the request's file, if that lies in the shared folder, and the caller may change its directory.
func (h household) removableEntry(ctx context.Context, who *fs.Caller, ino fs.Ino) (fs.Attr, error) {
	if h.namedIn == 0 || !h.isInSharedFolder(ctx, h.namedIn) {
		return fs.Attr{}, errors.Of(errors.KindPermission)
	}
	e, err := h.Lookup(ctx, who, h.namedIn, h.name)
	if err != nil {
		return fs.Attr{}, err
	}
	if e.Attr.Ino != ino {
		return fs.Attr{}, errOutside(ino)
	}
	return e.Attr, h.Access(ctx, who, h.namedIn, layout.MayWrite)
}

// seal closes a file to all but its owner. It leaves a file with other names, which is still in use. The caller's own
// file goes to the viewer, because that is a copy of the viewer's.
func (h household) seal(ctx context.Context, who *fs.Caller, ino fs.Ino, request []byte) error {
	file, err := h.removableEntry(ctx, who, ino)
	if err != nil || file.Mode&syscall.S_IFMT != syscall.S_IFREG || file.Nlink != 1 {
		return err
	}
	s := seal{mode: file.Mode & 0o777, name: h.name}
	if _, err := fmt.Sscan(string(request), &s.viewer, &s.undoer); err != nil {
		return errors.New(errors.KindInvalid, "the uids of a seal: %w", err)
	}
	closed := fs.SetAttr{Mode: new(file.Mode & 0o700)}
	if file.UID == who.UID && s.viewer != who.UID && h.hasHome(ctx, s.viewer) {
		closed.UID = &s.viewer
	} else if file.Mode&0o077 == 0 {
		return nil
	}
	_, isSealed, err := h.sealOf(ctx, ino)
	if err == nil && !isSealed {
		stored := fmt.Appendf(nil, sealFormat, s.mode, s.viewer, s.undoer, s.name)
		err = h.FileSystem.SetXattr(fs.WithoutClientRequest(ctx), superuser, ino, account.SealXattr, stored, 0)
	}
	if lacksRoom := errors.Is(err, errors.KindQuota) || errors.Is(err, errors.KindNoSpace); err != nil && !lacksRoom {
		return err // without room, a restored file stays closed
	}
	_, err = h.FileSystem.SetAttr(ctx, superuser, ino, 0, closed)
	return err
}

// hasHome keeps an account from giving a file to root or to a stranger. It is false after an error.
func (h household) hasHome(ctx context.Context, uid uint32) (found bool) {
	homes := subtree{files: h.FileSystem, id: pki.Identity{Subtree: account.Root}}
	if account.CheckUID(uid) != nil || homes.findRoot(ctx) != nil {
		return false
	}
	dir, err := h.OpenDir(ctx, superuser, homes.root)
	if err != nil {
		return false
	}
	defer func() { _ = h.ReleaseDir(ctx, dir) }()
	_ = h.ReadDir(ctx, dir, 0, true, func(d fs.DirEntry) bool {
		found = d.Entry != nil && d.Entry.Attr.UID == uid
		return !found
	})
	return found
}

// RemoveXattr gives a sealed file its mode back. Others can learn the file's name on a mount, so that proves no right.
func (h household) RemoveXattr(ctx context.Context, who *fs.Caller, ino fs.Ino, name string) error {
	if name != account.SealXattr {
		return h.FileSystem.RemoveXattr(ctx, who, ino, name)
	}
	file, err := h.removableEntry(ctx, who, ino)
	if err != nil {
		return err
	}
	s, isSealed, err := h.sealOf(ctx, ino)
	if !isSealed {
		return err
	}
	if who.UID != file.UID && who.UID != s.viewer && who.UID != s.undoer {
		return errors.Of(errors.KindAccess)
	}
	if _, err := h.FileSystem.SetAttr(ctx, superuser, ino, 0, fs.SetAttr{Mode: new(s.mode & 0o777)}); err != nil {
		return err
	}
	return h.FileSystem.RemoveXattr(fs.WithoutClientRequest(ctx), superuser, ino, name)
}
