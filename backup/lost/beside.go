package lost

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"dfs/fs"
	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/fs/partial"
	"dfs/internal/base/errors"
	"dfs/wal"
)

const (
	// namesMax bounds the names that are tried for a copy.
	namesMax = 100
	// extensionBytesMax keeps the rest of a name such as "v1.0 of the long report" from counting as an extension.
	extensionBytesMax = 10
)

// restoreBeside puts the backup's version of a file beside it.
func (r *run) restoreBeside(ctx context.Context, f *file, from *source) error {
	now, err := r.stat(ctx, f)
	if err != nil {
		return err
	}
	w, err := r.locate(ctx, f)
	if err != nil {
		return err
	}
	if f.zeroed != nil {
		w.names[len(w.names)-1] = partial.WholeName(w.name())
	}
	old, err := from.versionOf(ctx, now, w)
	if err != nil || old == nil {
		return err
	}
	if err := from.checkNotZeroed(ctx, old); err != nil {
		return err
	}
	c := oldCopy{run: r, from: from, old: old, now: now, dir: w.dir()}
	names, err := r.Files.ListXattr(ctx, superuser, now.Ino)
	if err != nil {
		return err
	}
	c.hasACL = slices.Contains(names, layout.XattrACLAccess)
	name, err := c.ensure(ctx, w.name())
	if err != nil {
		return err
	}
	f.finish(Beside, from.Backup)
	f.Copy = path.Join(path.Dir(f.Path), name)
	f.Reason = "it has changed since that backup"
	if !isSameFile(now, old) {
		f.Reason = "it has replaced the file that had its name in that backup"
	}
	return nil
}

// versionOf returns the file in the backup, or else the one whose place it has taken, or nil. Another user's file does
// not count, because the copy would show it to the present owner.
func (s *source) versionOf(ctx context.Context, now fs.Attr, w way) (*layout.Inode, error) {
	old, err := s.inode(ctx, uint64(now.Ino))
	if err == nil && !isSameFile(now, old) {
		if old, err = s.atSameName(ctx, w); old != nil && old.UID != now.UID {
			return nil, nil
		}
	}
	if err != nil || old == nil || !old.IsRegular() {
		return nil, err
	}
	return old, nil
}

// copyName returns a name such as "report.backup-3.odt", and for the second try "report.backup-3-2.odt".
func copyName(name string, backup, try int) string {
	mark := fmt.Sprintf(".backup-%d", backup)
	if try > 1 {
		mark += fmt.Sprintf("-%d", try)
	}
	extension := path.Ext(name)
	if extension == name || len(extension) > extensionBytesMax {
		extension = ""
	}
	stem := strings.TrimSuffix(name, extension)
	for len(stem)+len(mark)+len(extension) > layout.NameMax {
		_, size := utf8.DecodeLastRuneInString(stem)
		stem = stem[:len(stem)-size]
	}
	return stem + mark + extension
}

// oldCopy is a backup's version of a file, on its way into the file's directory.
type oldCopy struct {
	run  *run
	from *source
	old  *layout.Inode
	now  fs.Attr // of the file that has lost data
	dir  fs.Ino
	// hasACL says that the file that has lost data has an ACL.
	hasACL bool
}

// ensure returns the name of the copy. It makes none if an earlier run has.
func (c oldCopy) ensure(ctx context.Context, original string) (name string, _ error) {
	for try := 1; try <= namesMax; try++ {
		name = copyName(original, c.from.Number, try)
		e, err := c.run.Files.Lookup(ctx, superuser, c.dir, name)
		if errors.Is(err, errors.KindNotExist) {
			return name, c.create(ctx, name)
		} else if err != nil {
			return "", err
		}
		if e, err = c.run.Files.GetAttr(ctx, superuser, e.Attr.Ino); err != nil || c.isCopy(e.Attr) {
			return name, err
		}
	}
	return "", errors.New(errors.KindExist, "the names for its old version are taken, up to %q", name)
}

// isCopy reports whether a file is this copy, and has lost no data itself.
func (c oldCopy) isCopy(a fs.Attr) bool {
	isSame := a.Mode&syscall.S_IFMT == syscall.S_IFREG && a.UID == c.access().UID && a.Size == c.old.Size &&
		a.Mtime.Equal(c.old.Mtime.Time())
	return isSame && !c.run.hasLoss(uint64(a.Ino))
}

func (c oldCopy) create(ctx context.Context, name string) error {
	if err := c.run.checkRoom(ctx, c.dir, c.old.Blocks+1); err != nil {
		return fmt.Errorf("it has changed, and its old version does not fit beside it: %w", err)
	}
	if c.run.DryRun {
		return c.from.vouchFor(ctx, c.old)
	}
	files := c.run.Files
	e, h, _, err := files.Tmpfile(ctx, superuser, c.dir, 0o600, syscall.O_WRONLY)
	if err != nil {
		return err
	}
	defer c.run.release(ctx, h)
	if err := c.writeData(ctx, h); err != nil {
		return err
	}
	if err := c.setAttributes(ctx, e.Attr.Ino); err != nil {
		return err
	}
	if _, err := files.Link(ctx, superuser, e.Attr.Ino, c.dir, name); err != nil {
		return fmt.Errorf("naming its old version %q: %w", name, err)
	}
	return files.Fsync(ctx, h, false)
}

func (c oldCopy) writeData(ctx context.Context, h fs.Handle) error {
	write := func(offset uint64, data []byte) error {
		_, err := c.run.Files.Write(ctx, h, data[:min(uint64(len(data)), c.old.Size-offset)], offset, fs.WriteOptions{})
		return err
	}
	if fsimage.IsInline(c.old) {
		return write(0, c.old.Inline)
	}
	return c.from.readFile(ctx, c.old, func(part wal.Span, data []byte) error {
		return write(part.Block*wal.BlockSize, data)
	})
}

// wasMorePrivate reports whether the present file may admit somebody whom the old version did not.
func (c oldCopy) wasMorePrivate() bool {
	_, hadACL := c.old.XattrSize(layout.XattrACLAccess)
	wasPublic := c.old.Mode&0o044 == 0o044
	isSame := c.old.UID == c.now.UID && c.old.GID == c.now.GID && c.old.Mode == c.now.Mode
	return hadACL || !wasPublic && (!isSame || c.hasACL)
}

// access returns the copy's owner and permissions. They are those of the present file, which may have been closed to
// others since. A version that was more private is only for its owner. An old program gets no set-id bits.
func (c oldCopy) access() fs.Attr {
	if c.wasMorePrivate() {
		return fs.Attr{UID: c.old.UID, GID: c.old.GID, Mode: 0o600}
	}
	return fs.Attr{UID: c.now.UID, GID: c.now.GID, Mode: c.now.Mode & 0o777}
}

// setAttributes gives the copy its access, and the times and the user's attributes of the old version.
func (c oldCopy) setAttributes(ctx context.Context, ino fs.Ino) error {
	files := c.run.Files
	for x, err := range c.from.tree.Xattrs(ctx, c.old) {
		if !strings.HasPrefix(x.Name, "user.") || strings.ContainsRune(x.Name, 0) {
			continue
		}
		if err != nil {
			return ofBackup(err)
		}
		if err := files.SetXattr(ctx, superuser, ino, x.Name, x.Value, 0); err != nil {
			return err
		}
	}
	if err := c.copyACL(ctx, ino); err != nil {
		return err
	}
	access := c.access()
	_, err := files.SetAttr(ctx, superuser, ino, 0, fs.SetAttr{Size: &c.old.Size, Mode: &access.Mode,
		UID: &access.UID, GID: &access.GID, Atime: new(c.old.Atime.Time()), Mtime: new(c.old.Mtime.Time())})
	return err
}

// copyACL also removes an ACL that the copy has inherited from its directory.
func (c oldCopy) copyACL(ctx context.Context, ino fs.Ino) error {
	files := c.run.Files
	acl, err := files.GetXattr(ctx, superuser, c.now.Ino, layout.XattrACLAccess)
	if err == nil && !c.wasMorePrivate() {
		return files.SetXattr(ctx, superuser, ino, layout.XattrACLAccess, acl, 0)
	}
	if err == nil || errors.Is(err, errors.KindNoAttr) {
		err = files.RemoveXattr(ctx, superuser, ino, layout.XattrACLAccess)
	}
	if errors.Is(err, errors.KindNoAttr) {
		return nil
	}
	return err
}
