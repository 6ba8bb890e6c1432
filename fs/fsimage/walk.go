package fsimage

import (
	"context"
	stderrors "errors"
	"strings"
	"syscall"

	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// File is a name with its inode. The zero File is one that does not exist.
type File struct {
	Entry layout.Entry
	Inode *layout.Inode
}

// IsDir reports whether the name is that of a directory.
func (f File) IsDir() bool { return f.Entry.Type == syscall.S_IFDIR }

// Top returns an inode as the nameless start of a path. The inode may be nil.
func Top(in *layout.Inode) File {
	if in == nil {
		return File{}
	}
	return File{layout.Entry{Ino: in.Ino, Type: in.Mode & syscall.S_IFMT}, in}
}

// Way has the files of a path, from the top down.
type Way []File

// Last returns the file where the way ends.
func (w Way) Last() File { return w[len(w)-1] }

// Resolve looks up a path below top, without following symbolic links. The way begins with top. After an error it ends
// with the last file that was found. A path that does not exist gives KindNotExist, KindNotDir or KindNameTooLong.
func (im Image) Resolve(ctx context.Context, top *layout.Inode, path string) (Way, error) {
	way := Way{Top(top)}
	for name := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		dir := way.Last()
		if !dir.IsDir() {
			return way, errors.New(errors.KindNotDir, "the name before %q is not a directory", name)
		}
		e, err := im.Dir(ctx, dir.Inode).Lookup(name)
		if err != nil {
			return way, asDamage(err)
		}
		in, err := im.Child(ctx, dir.Inode, e)
		if err != nil {
			return way, err
		}
		way = append(way, File{e, in})
	}
	return way, nil
}

// IsAbsent reports whether Resolve has failed because no file has the path.
func IsAbsent(err error) bool {
	return errors.Is(err, errors.KindNotExist) || errors.Is(err, errors.KindNotDir)
}

// Visitor gets an entry of dir, with its path from the root.
type Visitor func(path string, dir *layout.Inode, e layout.Entry) error

// OnDamage gets a path at which a walk has met KindCorrupt. The walk goes on with the next name.
type OnDamage func(path string, err error)

// Walk visits each name below the root, depth first. It reads only the inodes of directories. onDamage also gets the
// KindCorrupt of visit. Damage to the root ends the walk, as does any other error.
func (im Image) Walk(ctx context.Context, visit Visitor, onDamage OnDamage) error {
	var list func(dirPath string, dir *layout.Inode) error
	enter := func(path string, dir *layout.Inode, e layout.Entry) error {
		if err := visit(path, dir, e); err != nil || e.Type != syscall.S_IFDIR {
			return err
		}
		in, err := im.Child(ctx, dir, e)
		if err != nil {
			return err
		}
		return list(path, in)
	}
	list = func(dirPath string, dir *layout.Inode) error {
		return im.List(ctx, dir)(func(e layout.Entry) error {
			path := dirPath + "/" + e.Name
			err := enter(path, dir, e)
			if errors.Is(err, errors.KindCorrupt) {
				onDamage(path, err)
				return nil
			}
			return err
		})
	}
	root, err := im.Root(ctx, nil)
	if root == nil {
		return err
	}
	return list("", root)
}

var errAllFound = stderrors.New("all paths are found")

// PathsOf calls found with one path of each wanted inode, and deletes that inode from wanted. An inode does not record
// its names, so this is a Walk. It ends once nothing is wanted.
func (im Image) PathsOf(ctx context.Context, wanted map[uint64]bool, found func(path string), onDamage OnDamage) error {
	err := im.Walk(ctx, func(path string, _ *layout.Inode, e layout.Entry) error {
		if wanted[e.Ino] {
			delete(wanted, e.Ino)
			found(path)
		}
		if len(wanted) == 0 {
			return errAllFound
		}
		return nil
	}, onDamage)
	if stderrors.Is(err, errAllFound) {
		return nil
	}
	return err
}
