package davd

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs/layout"
	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/feed"
	"dfs/posixclient"
	"dfs/share"
)

// mtimeHeader carries a file's modification time, as on ownCloud.
const mtimeHeader = "X-OC-Mtime"

const (
	nameBytesMax = 255
	// uncheckedBytesMax is the largest upload that begins without a look at the free space.
	uncheckedBytesMax = 1 << 20
	// fallocateKeepSize is FALLOC_FL_KEEP_SIZE, which package unix has only on Linux.
	fallocateKeepSize = 1
)

// upload is a file that gets its name when it is complete. If the share dies before that, the cluster frees the file.
type upload struct {
	x              *exchange
	path           string
	mode           os.FileMode
	mtime          *time.Time
	replace        bool
	isCopy         bool
	properties     []byte // of a copy's source
	announcedBytes int64  // at most 0 if unknown
	file           *posixclient.File
}

func (q *request) put() error {
	if q.http.Header.Get("Content-Range") != "" {
		return refusal{http.StatusBadRequest, "a PUT must have the whole file"}
	}
	mtime, err := q.wantedMtime()
	if err != nil {
		return err
	}
	old, err := q.statIfExists(q.path)
	if err != nil {
		return err
	}
	if err := q.begin(change{path: q.path, name: old == nil, upload: q.content}); err != nil {
		return err
	}
	if old != nil && old.IsDir() {
		return syscall.EISDIR
	}
	u := &upload{x: q.exchange, path: q.path, mode: 0o666, mtime: mtime, announcedBytes: q.announcedBytes(),
		replace: q.mayReplace()}
	stat, err := u.run(q.buffers, q.content)
	if err != nil {
		return err
	}
	q.out.Header().Set("ETag", etag(stat))
	q.out.WriteHeader(http.StatusCreated)
	return nil
}

func (x *exchange) mayReplace() bool {
	return x.http.Header.Get("If-None-Match") != "*" && x.http.Header.Get("Overwrite") != "F"
}

// announcedBytes also knows the header of macOS's Finder, which uploads in chunks.
func (q *request) announcedBytes() int64 {
	if q.http.ContentLength >= 0 {
		return q.http.ContentLength
	}
	size, _ := strconv.ParseInt(q.http.Header.Get("X-Expected-Entity-Length"), 10, 64) // it is only a hint
	return size
}

// wantedMtime returns nil if the request names no time.
func (x *exchange) wantedMtime() (*time.Time, error) {
	text := x.http.Header.Get(mtimeHeader)
	if text == "" {
		return nil, nil
	}
	mtime, ok := parseTime(text)
	if !ok {
		return nil, refusal{http.StatusBadRequest, "the header " + mtimeHeader + " must have the seconds since 1970"}
	}
	return &mtime, nil
}

// open makes the file without a name, if the user may upload to the path.
func (u *upload) open() (err error) {
	if u.replace {
		if err := u.x.Files.Access(u.path, unix.W_OK); err != nil && !isMissing(err) {
			return err
		}
	}
	return inDirectory(u.x.withRoom(u.path, func() error {
		u.file, err = u.x.Files.Open(path.Dir(u.path), os.O_RDWR|posixclient.OpenTmpfile, u.mode)
		return err
	}))
}

// receive writes content into a file, from an offset on. After an error, the file has gained a prefix of the content.
func receive(buffers *share.Buffers, file fileconn.StreamTarget, at int64, content io.Reader) error {
	w := buffers.NewWriter(file)
	_, err := io.CopyBuffer(io.NewOffsetWriter(w, at), struct{ io.Reader }{content}, make([]byte, copyBytes))
	return cmp.Or(err, w.Flush())
}

// run returns the new file's attributes.
func (u *upload) run(buffers *share.Buffers, content io.Reader) (os.FileInfo, error) {
	if err := u.open(); err != nil {
		return nil, err
	}
	defer func() { _ = u.file.Close() }() // all changes are durable already
	if err := u.checkRoom(); err != nil {
		return nil, err
	}
	if err := receive(buffers, u.x.keeper().Target(u.file, u.path), 0, content); err != nil {
		return nil, err
	}
	if u.mtime != nil {
		if err := u.file.Chtimes(time.Now(), *u.mtime); err != nil {
			return nil, err
		}
	}
	stat, err := u.file.Stat()
	if err != nil {
		return nil, err
	}
	if err := u.setProperties(stat.Mode()); err != nil {
		return nil, err
	}
	if err := u.publish(); err != nil {
		return nil, err
	}
	if u.mtime != nil && u.x.http.Header.Get(mtimeHeader) != "" {
		u.x.out.Header().Set(mtimeHeader, "accepted")
	}
	return stat, nil
}

// checkRoom refuses an upload that cannot fit, before the client sends it. statfs alone proves nothing, because it omits
// room that a write would wait for. So fallocate decides, which waits as a write does. It is not tried at once, because
// it costs time and would let a silent client hold the room.
func (u *upload) checkRoom() error {
	if u.announcedBytes <= uncheckedBytesMax {
		return nil
	}
	usage, err := u.x.Files.StatFSAt(path.Dir(u.path))
	if mayFit := err != nil || uint64(u.announcedBytes) <= usage.Available; mayFit {
		return nil
	}
	allocate := func() error { return u.file.Allocate(fallocateKeepSize, 0, u.announcedBytes) }
	if !u.x.keeper().MayFit(u.path, u.announcedBytes) { // no entry of the trash yields in vain
		err = allocate()
	} else {
		err = u.x.withRoom(u.path, allocate)
	}
	if errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EFBIG) {
		return err
	}
	return nil // the writes report any other failure
}

// setProperties makes the file writable meanwhile, as setxattr(2) demands.
func (u *upload) setProperties(mode os.FileMode) error {
	if u.properties == nil {
		return nil
	}
	if err := u.file.Chmod(mode | 0o200); err != nil {
		return err
	}
	if err := u.file.Setxattr(propertiesAttr, u.properties, 0); err != nil {
		return err
	}
	return u.file.Chmod(mode)
}

func (u *upload) publish() error {
	if !u.isCopy { // a mount may have changed the file during the upload
		if err := u.x.checkConditions(); err != nil {
			return err
		}
	}
	switch err := u.link(u.path); {
	case !errors.Is(err, os.ErrExist):
		return err
	case !u.replace:
		return errChanged
	}
	if err := u.inherit(); err != nil && !isMissing(err) {
		return err
	}
	temporary := nameBeside(u.path)
	if err := u.link(temporary); err != nil {
		return err
	}
	err := pageTrash{u.x}.replaceFile(temporary, u.path, func(flags uint32) error { return u.x.Files.Rename2(temporary, u.path, flags) })
	if err != nil {
		_ = u.x.Files.Unlink(temporary) // the failure of the upload matters more
	}
	return changedIfTaken(err)
}

func (u *upload) link(name string) error {
	return u.x.withRoom(name, func() error { return u.file.Link(name) })
}

// inherit copies the old file's permissions and user attributes, and its owner and group where that is allowed.
func (u *upload) inherit() error {
	old, err := u.x.Files.Stat(u.path)
	if err != nil || old.IsDir() { // a link to a directory has nothing to pass on
		return err
	}
	names, err := u.x.Files.Listxattr(u.path)
	if err != nil {
		return err
	}
	if !slices.Contains(names, layout.XattrACLAccess) { // the new file may have one from its directory
		if err := u.file.Removexattr(layout.XattrACLAccess); err != nil && !errors.Is(err, syscall.ENODATA) {
			return err
		}
	}
	for _, name := range names {
		if !strings.HasPrefix(name, "user.") && name != layout.XattrACLAccess {
			continue
		}
		if u.isCopy && name == propertiesAttr {
			continue
		}
		value, err := u.x.Files.Getxattr(u.path, name)
		if err == nil {
			err = u.file.Setxattr(name, value, 0)
		}
		if err != nil {
			return err
		}
	}
	if stat, _ := posixclient.StatOf(old); u.file.Chown(int(stat.UID), int(stat.GID)) != nil {
		_ = u.file.Chown(-1, int(stat.GID))
	}
	return u.file.Chmod(old.Mode().Perm())
}

// nameBeside returns an unused name in the directory of name. It ends with the old name, for whoever finds it after
// a crash.
func nameBeside(name string) string {
	beside := feed.BesidePrefix + rand.Text() + "-" + path.Base(name)
	return path.Join(path.Dir(name), beside[:min(len(beside), nameBytesMax)])
}
