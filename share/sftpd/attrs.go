package sftpd

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"os"
	"time"

	"github.com/pkg/sftp"

	"dfs/posixclient"
	"dfs/share"
)

// sentInfo has a time that SFTP can hold.
type sentInfo struct{ os.FileInfo }

func (i sentInfo) ModTime() time.Time { return share.Unix32.Nearest(i.FileInfo.ModTime()) }

// attrSetter is an open file or a namedFile.
type attrSetter interface {
	Truncate(size int64) error
	Chown(uid, gid int) error
	Chmod(mode os.FileMode) error
	Chtimes(atime, mtime time.Time) error
}

type namedFile struct {
	files *posixclient.Client
	path  string
}

func (f namedFile) Truncate(size int64) error    { return f.files.Truncate(f.path, size) }
func (f namedFile) Chown(uid, gid int) error     { return f.files.Chown(f.path, uid, gid) }
func (f namedFile) Chmod(mode os.FileMode) error { return f.files.Chmod(f.path, mode) }
func (f namedFile) Chtimes(a, m time.Time) error { return f.files.Chtimes(f.path, a, m) }

func (s *session) setstat(r *sftp.Request) (err error) {
	has, attrs := r.AttrFlags(), r.Attributes()
	if attrs == nil {
		return sftp.ErrSSHFxBadMessage
	}
	var target attrSetter = namedFile{s.Files, s.paths.first}
	if s.subject != nil { // after a lost write, the final size and time would make the file look complete
		target, err = s.subject, cmp.Or(s.subject.old.err, s.subject.writer.Flush())
	}
	if has.Size && attrs.Size == 0 && err == nil {
		err = s.beforeEmptying()
	}
	if has.Size && err == nil {
		err = target.Truncate(int64(attrs.Size))
	}
	if has.UidGid && err == nil {
		err = target.Chown(ownerID(attrs.UID), ownerID(attrs.GID))
	}
	if has.Permissions && err == nil {
		err = target.Chmod(attrs.FileMode())
	}
	if has.Acmodtime && err == nil {
		err = target.Chtimes(attrs.AccessTime(), attrs.ModTime())
	}
	return err
}

// ownerID restores the -1 with which sshfs leaves an owner or a group unchanged.
func ownerID(id uint32) int {
	if int32(id) == -1 {
		return -1
	}
	return int(id)
}

// dirMode finds the mode in encoded attributes. The size and the owners precede it, with 8 bytes each.
func dirMode(attrs []byte) os.FileMode {
	const hasSize, hasOwners, hasMode = 1, 2, 4
	if len(attrs) >= 4 {
		flags := binary.BigEndian.Uint32(attrs)
		if at := 4 + 8*bits.OnesCount32(flags&(hasSize|hasOwners)); flags&hasMode != 0 && len(attrs) >= at+4 {
			return (&sftp.FileStat{Mode: binary.BigEndian.Uint32(attrs[at:])}).FileMode()
		}
	}
	return 0o777
}
