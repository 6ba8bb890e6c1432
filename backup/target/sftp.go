package target

import (
	"cmp"
	"context"
	stderrors "errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/pkg/sftp"

	"dfs/internal/base/errors"
)

type sftpTarget struct {
	top      string
	sessions *sessionPool
}

func openSFTP(ctx context.Context, a Address, o Options, l *link) (Target, error) {
	dial := func(ctx context.Context) (*session, error) { return dialSSH(ctx, a, o.Credentials, l) }
	t := &sftpTarget{top: a.Path, sessions: &sessionPool{dial: dial, calls: map[*session]int{}}}
	err := t.do(ctx, t.top, func(s *session) error {
		_, err := s.Stat(t.top)
		if o.Create && stderrors.Is(err, fs.ErrNotExist) {
			if err = s.MkdirAll(t.top); err == nil {
				_ = s.Chmod(t.top, 0o700) // some servers have no modes
			}
		}
		return err
	})
	if err != nil {
		t.Close()
	}
	return t, err
}

// do runs call on a session. A cancellation closes the session, so other calls that share it are retried.
func (t *sftpTarget) do(ctx context.Context, name string, call func(*session) error) error {
	s, err := t.sessions.acquire(ctx)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, s.close)
	if err = call(s); err != nil {
		err = errors.New(kindOfSFTP(err), "%s: %w", name, err)
	}
	cancelled := !stop()
	disconnected := errors.Is(err, errors.KindUnavailable)
	if cancelled || disconnected {
		t.sessions.discard(s)
	} else {
		t.sessions.release(s)
	}
	return err
}

func kindOfSFTP(err error) errors.Kind {
	if own, ok := stderrors.AsType[*errors.Error](err); ok {
		return own.Kind
	}
	switch {
	case stderrors.Is(err, fs.ErrNotExist):
		return errors.KindNotExist
	case stderrors.Is(err, fs.ErrPermission):
		return errors.KindAccess
	case isFailure(err):
		return errors.KindIO
	}
	return errors.KindUnavailable
}

// isFailure reports whether the server has replied with an error. The protocol does not say which one.
func isFailure(err error) bool {
	_, ok := stderrors.AsType[*sftp.StatusError](err)
	return ok
}

func (t *sftpTarget) Put(ctx context.Context, name string, data []byte) error {
	return t.do(ctx, name, func(s *session) error {
		temporary := temporaryName(name)
		err := t.write(s, temporary, data)
		if err == nil {
			err = s.replace(path.Join(t.top, temporary), path.Join(t.top, name))
		}
		if isFailure(err) {
			err = t.whyNotWritten(s, err, len(data))
		}
		if err != nil {
			_ = s.Remove(path.Join(t.top, temporary)) // or a later run removes it
		}
		return err
	})
}

func (t *sftpTarget) whyNotWritten(s *session, failure error, size int) error {
	const readOnlyFlag = 1
	switch disk, err := s.StatVFS(t.top); {
	case err == nil && disk.Flag&readOnlyFlag != 0:
		return errors.New(errors.KindReadOnly, "%w", failure)
	case err == nil && disk.Bavail*disk.Frsize <= uint64(size):
		return errors.New(errors.KindNoSpace, "%w", failure)
	}
	return errors.New(errors.KindIO, "the server cannot write; check its free space and your quota: %w", failure)
}

func (t *sftpTarget) write(s *session, name string, data []byte) error {
	const flags = os.O_WRONLY | os.O_CREATE | os.O_TRUNC
	f, err := s.OpenFile(path.Join(t.top, name), flags)
	if stderrors.Is(err, fs.ErrNotExist) {
		if _, err := s.Stat(t.top); err != nil { // the server's disk may be unmounted
			return err
		}
		if err := s.MkdirAll(path.Join(t.top, path.Dir(name))); err != nil {
			return err
		}
		f, err = s.OpenFile(path.Join(t.top, name), flags)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if _, ok := s.HasExtension("fsync@openssh.com"); ok && err == nil {
		err = f.Sync()
	}
	return cmp.Or(err, f.Close())
}

// replace renames a file. The protocol's own rename refuses an existing name.
func (s *session) replace(from, to string) error {
	if _, ok := s.HasExtension("posix-rename@openssh.com"); ok {
		return s.PosixRename(from, to)
	}
	err := s.Rename(from, to)
	if isFailure(err) && s.Remove(to) == nil {
		err = s.Rename(from, to)
	}
	return err
}

func (t *sftpTarget) Get(ctx context.Context, name string, offset, length int64) (data []byte, err error) {
	err = t.do(ctx, name, func(s *session) error {
		f, err := s.Open(path.Join(t.top, name))
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }() // only read
		info, err := f.Stat()
		if err != nil {
			return err
		}
		data = make([]byte, max(0, min(length, info.Size()-offset)))
		return readFull(f, data, offset)
	})
	if errors.Is(err, errors.KindIO) { // a bad inode, or a server that is out of descriptors
		return nil, errors.New(errors.KindUnavailable, "%w", ambiguous{err})
	}
	return data, err
}

// readFull reads a range that lies within the file.
//
// A server's read stops short before a bad block, and File.ReadAt takes a short reply for the end of the file. It asks
// for the remainder, and so learns the cause, only if the range fits into one packet.
func readFull(f *sftp.File, data []byte, offset int64) error {
	const packetBytes = 32 << 10
	done, err := f.ReadAt(data, offset)
	if stderrors.Is(err, io.EOF) {
		for packet := range slices.Chunk(data[done:], packetBytes) {
			if _, err = f.ReadAt(packet, offset+int64(done)); err != nil {
				break
			}
			done += len(packet)
		}
	}
	if !isFailure(err) && !stderrors.Is(err, io.EOF) {
		return err
	}
	if _, err := f.Stat(); err != nil { // a closed session gives io.EOF too
		return err
	}
	return errors.New(errors.KindCorrupt, "the server cannot read the file: %w", err)
}

func (t *sftpTarget) List(ctx context.Context, dir string) (list []Object, err error) {
	err = t.do(ctx, dir, func(s *session) error {
		infos, err := s.ReadDir(path.Join(t.top, dir))
		if err != nil {
			return err
		}
		list = objectsOf(dir, infos)
		// ReadDir takes io.EOF for the end of the listing, but a write to a closed session gives io.EOF too.
		_, err = s.Stat(t.top)
		return err
	})
	return list, err
}

func (t *sftpTarget) Delete(ctx context.Context, name string) error {
	return t.do(ctx, name, func(s *session) error { return s.Remove(path.Join(t.top, name)) })
}

func (t *sftpTarget) Close() { t.sessions.close() }
