package filerpc

import (
	"context"
	"syscall"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
)

// household is the file system below the confinement of an account, for one request. A share's clients send the modes
// and groups of their own machines, which would lock the other accounts out of the shared folder. So what has the group
// account.SharedGID in that folder keeps the group and its permission to write, and what is made there gets both.
// Those modes would also open a home to the users of mounts, so a chmod of the home gives nobody else a permission.
//
// A check and its change are two steps. That is enough, because the owner may choose these permissions anyway.
type household struct {
	fs.FileSystem
	home    string // the account's, in the cluster
	namedIn fs.Ino // the directory of the request's proof, as the client numbers it; 0 if the file has no name
	name    string // in namedIn
}

// sharedMode returns the mode of an inode if that has the shared group, and lies in the shared folder.
func (h household) sharedMode(ctx context.Context, who *fs.Caller, ino fs.Ino) (mode uint32, isShared bool) {
	e, err := h.GetAttr(ctx, who, ino)
	switch {
	case err != nil || e.Attr.GID != account.SharedGID: // the change itself reports a failure
		return 0, false
	case e.Attr.Mode&syscall.S_IFMT == syscall.S_IFDIR:
		return e.Attr.Mode, h.isInSharedFolder(ctx, ino)
	}
	return e.Attr.Mode, h.namedIn == 0 || h.isInSharedFolder(ctx, h.namedIn)
}

// isInSharedFolder reports whether dir is the shared folder or below it.
func (h household) isInSharedFolder(ctx context.Context, dir fs.Ino) bool {
	folder := subtree{files: h.FileSystem, id: pki.Identity{Subtree: account.Home(account.Shared)}}
	_, err := folder.admitDir(ctx, dir)
	return dir != fs.RootIno && err == nil
}

// widen returns the caller and the mode for a new inode of a type in dir.
func (h household) widen(ctx context.Context, who *fs.Caller, dir fs.Ino, kind, mode uint32) (*fs.Caller, uint32) {
	if _, isShared := h.sharedMode(ctx, who, dir); !isShared {
		return who, mode
	}
	member := *who
	member.GID = account.SharedGID
	member.Groups = append([]uint32{who.GID}, who.Groups...)
	member.Umask &^= 0o770
	return &member, account.SharedMode(kind, mode)
}

func (h household) Mkdir(ctx context.Context, who *fs.Caller, dir fs.Ino, name string, mode uint32) (fs.Entry, error) {
	who, mode = h.widen(ctx, who, dir, syscall.S_IFDIR, mode)
	return h.FileSystem.Mkdir(ctx, who, dir, name, mode)
}

func (h household) Create(ctx context.Context, who *fs.Caller, dir fs.Ino, name string, mode, flags uint32,
) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	who, mode = h.widen(ctx, who, dir, syscall.S_IFREG, mode)
	return h.FileSystem.Create(ctx, who, dir, name, mode, flags)
}

func (h household) Tmpfile(ctx context.Context, who *fs.Caller, dir fs.Ino, mode, flags uint32,
) (fs.Entry, fs.Handle, fs.OpenInfo, error) {
	who, mode = h.widen(ctx, who, dir, syscall.S_IFREG, mode)
	return h.FileSystem.Tmpfile(ctx, who, dir, mode, flags)
}

// Link refuses the file of another owner, who could then not take it back by moving it out of the shared folder.
func (h household) Link(ctx context.Context, who *fs.Caller, ino, dir fs.Ino, name string) (fs.Entry, error) {
	e, err := h.GetAttr(ctx, who, ino)
	if err != nil {
		return fs.Entry{}, err
	}
	if e.Attr.UID != who.UID {
		return fs.Entry{}, errors.New(errors.KindPermission, "an account can make hard links only to its own files")
	}
	return h.FileSystem.Link(ctx, who, ino, dir, name)
}

func (h household) SetAttr(ctx context.Context, who *fs.Caller, ino fs.Ino, open fs.Handle, a fs.SetAttr,
) (fs.Entry, error) {
	if a.Mode == nil && a.GID == nil {
		return h.FileSystem.SetAttr(ctx, who, ino, open, a)
	}
	old, isShared := h.sharedMode(ctx, who, ino)
	if isShared && a.GID != nil {
		a.GID = new(uint32(account.SharedGID))
	}
	if isShared && a.Mode != nil {
		a.Mode = new(account.SharedMode(old, *a.Mode))
	} else if a.Mode != nil {
		mode, err := h.keepHomeClosed(ctx, who, ino, *a.Mode)
		if err != nil {
			return fs.Entry{}, err
		}
		a.Mode = &mode
	}
	return h.FileSystem.SetAttr(ctx, who, ino, open, a)
}

// keepHomeClosed returns the mode that a chmod sets. A home keeps what root has granted, as to a media server.
func (h household) keepHomeClosed(ctx context.Context, who *fs.Caller, ino fs.Ino, mode uint32) (uint32, error) {
	e, err := h.GetAttr(ctx, who, ino)
	granted := mode &^ e.Attr.Mode & 0o077
	if err != nil || granted == 0 || e.Attr.Mode&syscall.S_IFMT != syscall.S_IFDIR {
		return mode, err
	}
	home := subtree{files: h.FileSystem, id: pki.Identity{Subtree: h.home}}
	if err := home.findRoot(ctx); err != nil && !errors.Is(err, errors.KindNotExist) {
		return 0, err
	}
	if home.root == ino {
		return mode &^ granted, nil
	}
	return mode, nil
}

func (h household) SetXattr(ctx context.Context, who *fs.Caller, ino fs.Ino, name string, value []byte, flags uint32,
) error {
	if name == account.SealXattr {
		return h.seal(ctx, who, ino, value)
	}
	if name == layout.XattrACLAccess || name == layout.XattrACLDefault {
		if mode, isShared := h.sharedMode(ctx, who, ino); isShared {
			value = account.WidenACL(value, mode)
		}
	}
	return h.FileSystem.SetXattr(ctx, who, ino, name, value, flags)
}
