package sftpd

import (
	"os"

	"dfs/posixclient"
	"dfs/share/trash"
)

// oldVersion is what a file held before an upload. SFTP has no request for an upload, so these count as one:
//
//   - An open with O_TRUNC, as by put.
//   - A first write at offset 0, after an open with O_WRONLY and O_CREAT. scp does that, and sets the size at the end.
//   - A truncation to nothing, except through a handle that may read, as that of a database's journal may.
type oldVersion struct {
	keep             func() (trash.Added, error) // nil once it has run, and for a new file
	awaitsFirstWrite bool
	kept             trash.Added
	err              error // fails all further changes, because a client sends many before it sees a reply
	isClosedByClient bool  // and not by a broken link
}

func (o *oldVersion) save() error {
	if o.keep != nil {
		o.kept, o.err = o.keep()
		o.keep = nil
	}
	return o.err
}

func (o *oldVersion) beforeWrite(off int64) error {
	replaces := o.awaitsFirstWrite && off == 0
	o.awaitsFirstWrite = false
	if replaces {
		return o.save()
	}
	return o.err
}

// openKeeping opens a file. It first tries to create it, so that a new file costs no further request.
func (s *session) openKeeping(name string, flags int, mode os.FileMode) (f *posixclient.File, old oldVersion, err error) {
	open := func() error {
		f, err = s.Files.Open(name, flags, mode)
		return err
	}
	if mayReplace := flags&(os.O_WRONLY|os.O_TRUNC) != 0 && flags&os.O_EXCL == 0; mayReplace && s.user.IsAccount() {
		if flags&os.O_CREATE != 0 {
			if f, err := s.Files.Open(name, flags|os.O_EXCL, mode); err == nil {
				return f, old, nil
			}
		}
		truncates := flags&os.O_TRUNC != 0
		old.keep = func() (trash.Added, error) { return s.keepVersion(name, truncates) }
		old.awaitsFirstWrite = flags == os.O_WRONLY|os.O_CREATE
		if truncates && old.save() != nil {
			return nil, old, old.err
		}
	}
	err = s.keeper.WithRoom(name, open)
	return f, old, err
}

// keepVersion lets a file stay the same inode if the session has it open, as sshfs may.
func (s *session) keepVersion(name string, truncates bool) (trash.Added, error) {
	kept, err := s.keeper.KeepVersion(s.ctx, name, func(ino uint64) bool {
		isOpen := false
		for _, f := range s.handles {
			isOpen = isOpen || f.Ino() == ino
		}
		return truncates && !isOpen
	})
	if err != nil && !os.IsPermission(err) { // OpenSSH's clients show only "Failure"
		s.Log.Warn("an upload is refused, because the trash cannot take the old version; delete that first", "path", name, "error", err)
	}
	return kept, err
}

func (s *session) beforeEmptying() error {
	if s.subject != nil {
		return s.subject.old.save()
	}
	if !s.user.IsAccount() {
		return nil
	}
	kept, err := s.keepVersion(s.paths.first, false)
	kept.Release()
	return err
}
