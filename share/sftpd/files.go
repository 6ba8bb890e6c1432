package sftpd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"syscall"

	"github.com/pkg/sftp"

	"dfs/posixclient"
	"dfs/share"
)

var (
	_ sftp.OpenFileWriter       = (*session)(nil)
	_ sftp.PosixRenameFileCmder = (*session)(nil)
	_ sftp.StatVFSFileCmder     = (*session)(nil)
	_ sftp.RealPathFileLister   = (*session)(nil)
	_ sftp.LstatFileLister      = (*session)(nil)
	_ sftp.ReadlinkFileLister   = (*session)(nil)
)

// file is an open file or directory.
type file struct {
	*posixclient.File
	user               *share.User
	writer             *share.Writer
	readable, writable bool
	log                *slog.Logger
	old                oldVersion
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	if err := f.old.beforeWrite(off); err != nil {
		return 0, err
	}
	return f.writer.WriteAt(p, off)
}

// ReadAt returns no data with a failure, and io.EOF only at the end of the file.
func (f *file) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if err != nil && err != io.EOF {
		return 0, errors.New(err.Error()) // the library would find the io.EOF of a broken connection in it
	}
	return n, err
}

func (f *file) Close() error {
	err := cmp.Or(f.old.err, f.writer.Flush())
	if err != nil { // OpenSSH's clients show only "Failure"
		f.log.Warn("upload failed", "error", err)
	} else if f.old.isClosedByClient {
		f.old.kept.Release()
	}
	return cmp.Or(err, f.File.Close())
}

// ListAt ignores the offset, because SFTP reads a directory only in order.
func (f *file) ListAt(list []os.FileInfo, _ int64) (int, error) {
	page, err := f.user.ReadDir(f.File, len(list))
	for i, info := range page {
		page[i] = sentInfo{info}
	}
	return copy(list, page), err
}

// refusal gives err a form for which the library finds the right status.
func refusal(err error) error {
	switch {
	case errors.Is(err, os.ErrPermission), errors.Is(err, syscall.EROFS):
		return sftp.ErrSSHFxPermissionDenied
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ELOOP), errors.Is(err, os.ErrNotExist):
		return sftp.ErrSSHFxNoSuchFile
	}
	return err
}

// changeRefusal is refusal for a change of name. OpenSSH's clients show no text, so the log has the advice too.
func (s *session) changeRefusal(name string, err error) error {
	if !s.user.IsRefusedAtTop(name, err) {
		return refusal(err)
	}
	advice := s.user.TopAdvice("")
	s.Log.Warn("request failed", "path", name, "error", advice)
	return fmt.Errorf("%w: %s", sftp.ErrSSHFxPermissionDenied, advice)
}

func (s *session) open(path string, flags int, mode os.FileMode) (*file, error) {
	if len(s.handles) >= handlesMax {
		return nil, syscall.EMFILE
	}
	f, old, err := s.openKeeping(path, flags, mode)
	switch {
	case err != nil && flags&os.O_CREATE != 0:
		return nil, s.changeRefusal(path, err)
	case err != nil:
		return nil, refusal(err)
	}
	s.opened = &file{File: f, user: s.user, writer: s.buffers.NewWriter(s.keeper.Target(f, path)), log: s.Log, old: old,
		readable: flags&os.O_WRONLY == 0, writable: flags&(os.O_WRONLY|os.O_RDWR) != 0}
	return s.opened, nil
}

func (s *session) Fileread(*sftp.Request) (io.ReaderAt, error) {
	return s.open(s.paths.first, os.O_RDONLY, 0)
}

func (s *session) Filewrite(r *sftp.Request) (io.WriterAt, error) { return s.OpenFile(r) }

func (s *session) OpenFile(r *sftp.Request) (sftp.WriterAtReaderAt, error) {
	if s.ReadOnly {
		return nil, sftp.ErrSSHFxPermissionDenied
	}
	asked, flags, mode := r.Pflags(), os.O_WRONLY, os.FileMode(0o666)
	if asked.Read {
		flags = os.O_RDWR
	}
	for flag, set := range map[int]bool{
		os.O_APPEND: asked.Append, os.O_CREATE: asked.Creat, os.O_TRUNC: asked.Trunc, os.O_EXCL: asked.Excl,
	} {
		if set {
			flags |= flag
		}
	}
	if attrs := r.Attributes(); attrs != nil && r.AttrFlags().Permissions {
		mode = attrs.FileMode()
	}
	return s.open(s.paths.first, flags, mode)
}

func (s *session) Filecmd(r *sftp.Request) error {
	if s.ReadOnly {
		return sftp.ErrSSHFxPermissionDenied
	}
	var err error
	switch r.Method {
	case "Setstat":
		err = s.setstat(r)
	case "Rename":
		err = s.move(posixclient.RenameNoReplace)
	case "PosixRename":
		err = s.move(0)
	case "Mkdir":
		err = s.keeper.WithRoom(s.paths.first, func() error { return s.Files.Mkdir(s.paths.first, dirMode(s.dirAttrs)) })
	case "Rmdir":
		err = s.Files.Rmdir(s.paths.first)
	case "Remove":
		err = s.keeper.Unlink(s.ctx, s.paths.first)
	case "Link":
		err = s.keeper.WithRoom(s.paths.second, func() error { return s.user.Link(s.paths.first, s.paths.second) })
	case "Symlink": // the library leaves the target as it is
		err = s.keeper.WithRoom(s.paths.second, func() error { return s.Files.Symlink(r.Filepath, s.paths.second) })
	default:
		err = sftp.ErrSSHFxOpUnsupported
	}
	if slices.Contains([]string{"Rename", "PosixRename", "Link", "Symlink"}, r.Method) {
		return s.changeRefusal(s.paths.second, err)
	}
	return s.changeRefusal(s.paths.first, err)
}

func (s *session) PosixRename(r *sftp.Request) error { return s.Filecmd(r) }

func (s *session) move(flags uint32) error {
	err := s.keeper.Move(s.ctx, s.paths.first, s.paths.second, flags)
	if err != nil && !s.user.IsRefusedAtTop(s.paths.second, err) { // OpenSSH's clients show only "Failure"
		s.Log.Warn("rename failed", "error", err)
	}
	return err
}

func (s *session) Readlink(string) (string, error) {
	target, err := s.Files.Readlink(s.paths.first)
	return target, refusal(err)
}

func (s *session) StatVFS(*sftp.Request) (*sftp.StatVFS, error) {
	const blockBytes, readOnlyFlag = 4096, 1
	u, err := s.Files.StatFSAt(s.paths.first)
	stat := &sftp.StatVFS{Bsize: blockBytes, Frsize: blockBytes, Namemax: 255,
		Blocks: u.Total / blockBytes, Bfree: u.Free / blockBytes, Bavail: u.Available / blockBytes}
	if s.ReadOnly {
		stat.Flag = readOnlyFlag
	}
	return stat, refusal(err)
}

func (s *session) Filelist(r *sftp.Request) (sftp.ListerAt, error) {
	switch {
	case r.Method == "List":
		return s.open(s.paths.first, os.O_RDONLY|posixclient.OpenDirectory, 0)
	case s.subject != nil:
		return listOne(s.subject.Stat())
	}
	return listOne(s.Files.Stat(s.paths.first))
}

func (s *session) Lstat(*sftp.Request) (sftp.ListerAt, error) {
	return listOne(s.Files.Lstat(s.paths.first))
}

// statResult is a list of one file.
type statResult []os.FileInfo

func listOne(info os.FileInfo, err error) (sftp.ListerAt, error) {
	return statResult{sentInfo{info}}, refusal(err)
}

func (r statResult) ListAt(list []os.FileInfo, _ int64) (int, error) { return copy(list, r), io.EOF }
