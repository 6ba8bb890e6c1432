package accounts

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"dfs/fs"
	"dfs/fs/layout"
	"dfs/internal/auth/account"
	"dfs/internal/base/errors"
)

// item is what the path of a public link leads to.
type item struct {
	fs.Attr
	// marks is a digest of the inodes on the path and of their link marks, which a rename removes. So if the digest is
	// unchanged, no part of the path has been moved away and back, for example to the trash.
	marks []byte
}

// markReader returns the layout.XattrLinkMark of an inode.
type markReader func(ctx context.Context, files fs.FileSystem, ino fs.Ino) ([]byte, error)

// readMark returns nil for an inode without a mark.
func readMark(ctx context.Context, files fs.FileSystem, ino fs.Ino) ([]byte, error) {
	mark, err := files.GetXattr(ctx, superuser, ino, layout.XattrLinkMark)
	if errors.Is(err, errors.KindNoAttr) {
		return nil, nil
	}
	return mark, err
}

// ensureMark first marks an inode that has no mark.
func ensureMark(ctx context.Context, files fs.FileSystem, ino fs.Ino) ([]byte, error) {
	mark, err := readMark(ctx, files, ino)
	if mark != nil || err != nil {
		return mark, err
	}
	if err := files.SetXattr(ctx, superuser, ino, layout.XattrLinkMark, nil, 0); err != nil {
		return nil, err
	}
	return files.GetXattr(ctx, superuser, ino, layout.XattrLinkMark)
}

// findItem gives KindAccess unless the account can reach and read the item. It follows no symbolic link.
func findItem(ctx context.Context, files fs.FileSystem, reader account.Account, name string, markOf markReader,
) (item, error) {
	id := reader.Identity()
	if !slices.ContainsFunc(account.TopsOf(id), func(top string) bool { return contains("/"+top, name) }) {
		return item{}, errors.New(errors.KindAccess, "it lies outside the account's home and the shared folder")
	}
	user := &fs.Caller{UID: id.UID, GID: id.GID, Groups: id.Groups, Check: true}
	searcher := superuser // an account needs no permission above its root
	at := fs.Attr{Ino: fs.RootIno}
	digest := sha256.New()
	for component := range strings.SplitSeq(path.Join(account.Root, name)[1:], "/") {
		e, err := files.Lookup(ctx, searcher, at.Ino, component)
		if err != nil {
			return item{}, err
		}
		at = e.Attr
		searcher = user
		mark, err := markOf(ctx, files, at.Ino)
		if err != nil {
			return item{}, err
		}
		digest.Write(fmt.Appendf(nil, "%d %q\n", at.Ino, mark))
	}
	return item{Attr: at, marks: digest.Sum(nil)[:16]}, files.Access(ctx, user, at.Ino, layout.MayRead)
}

// isGone reports whether an error of findItem means that the path leads nowhere.
func isGone(err error) bool {
	return errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindNotDir) || errors.Is(err, errors.KindStale)
}

// isCommon reports whether other accounts may be able to put files into an item. That is a folder in the shared folder,
// unless it admits only its owner.
func (i item) isCommon(name string) bool {
	return isDir(i.Attr) && contains("/"+account.Shared, name) && i.Mode&0o011 != 0
}

// contains reports whether name is dir or lies below it.
func contains(dir, name string) bool {
	return strings.HasPrefix(name+"/", strings.TrimSuffix(dir, "/")+"/")
}
