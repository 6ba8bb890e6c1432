package davd

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs/layout"
	"dfs/posixclient"
	"dfs/share"
)

// pageUpload receives a large file in parts. Each request has the path that the file is to get, and a random id:
//
//	POST ?begin=ID&size=N[&from=OLD]   makes the unfinished file unless it exists, and replies with its length
//	GET  ?digest=ID&at=N&size=N        replies with the SHA-256 of a range
//	POST ?part=ID&at=N                 appends what the file lacks of the body, unless that leaves a gap
//	POST ?finish=ID&size=N             gives the file its name, with the headers of a PUT
//	POST ?discard=ID                   removes the unfinished file
//
// One id stands for one local file in one tab. A page that wants to continue an earlier upload takes that over with
// from, which renames the file. No part for the old id can arrive after that. The page then compares the digests.
//
// The page would not notice a part that another share is still writing. So a part holds a shared flock, and a takeover
// or an expiry needs the exclusive one. If a node's failure ends the flock, the part's writes fail too.
type pageUpload struct {
	*exchange
	buffers *share.Buffers
	reserve func(...change) error // request.begin
}

// digestBytesMax bounds the range of one digest.
const digestBytesMax = 16 << 20

var errUploadLength = refusal{http.StatusRequestedRangeNotSatisfiable, "the unfinished upload has another length"}

// byteCount reads a parameter of the query.
func (p pageUpload) byteCount(parameter string) (int64, error) {
	n, err := strconv.ParseInt(p.http.URL.Query().Get(parameter), 10, 64)
	if err != nil || n < 0 {
		return 0, refusal{http.StatusBadRequest, "the parameter " + parameter + " must be a number of bytes"}
	}
	return n, nil
}

func (p pageUpload) begin() error {
	name, nameErr := p.unfinishedName("begin")
	size, sizeErr := p.byteCount("size")
	if err := cmp.Or(nameErr, sizeErr); err != nil {
		return err
	}
	changes := []change{p.changeOfUnfinished(name), {path: p.path, concurrent: true}}
	earlier, earlierErr := p.unfinishedName("from")
	if earlierErr == nil {
		changes = append(changes, p.changeOfUnfinished(earlier))
	}
	if err := p.reserve(changes...); err != nil {
		return err
	}
	u, err := p.findUnfinished(name)
	if err == errUploadGone && earlierErr == nil {
		u, err = p.takeOver(earlier, name)
	}
	if err == errUploadGone {
		u, err = p.makeUnfinished(name, size)
	}
	if err != nil {
		return err
	}
	if err := p.describe(u, size); err != nil {
		return err
	}
	stat, err := u.dir.Files.Lstat(u.name)
	if err != nil {
		return err
	}
	return p.sendJSON(stat.Size())
}

// takeOver continues no file of the shared folder for a private path, because another account may have it open.
func (p pageUpload) takeOver(earlier, name string) (unfinished, error) {
	u, f, err := p.openUnfinished(earlier, os.O_RDONLY)
	if err != nil {
		return unfinished{}, err
	}
	defer func() { _ = f.Close() }()
	if u.dir.Top == share.SharedTop {
		if top, err := topOf(p.user, p.path); err != nil {
			return unfinished{}, inDirectory(err)
		} else if top != share.SharedTop {
			return unfinished{}, errUploadGone
		}
	}
	if err := u.lock(f, posixclient.LockExclusive); err != nil {
		return unfinished{}, err
	}
	return unfinished{dir: u.dir, name: name}, u.dir.Files.Rename2(earlier, name, posixclient.RenameNoReplace)
}

// makeUnfinished first refuses what a PUT would refuse before its body.
func (p pageUpload) makeUnfinished(name string, size int64) (_ unfinished, err error) {
	trial := &upload{x: p.exchange, path: p.path, mode: 0o666, replace: p.mayReplace(), announcedBytes: size}
	if err := trial.open(); err != nil {
		return unfinished{}, err
	}
	if err := cmp.Or(trial.checkRoom(), trial.file.Close()); err != nil {
		return unfinished{}, err
	}
	top, err := topOf(p.user, p.path)
	if err != nil {
		return unfinished{}, err
	}
	dir, err := p.user.MakeHidden(top, share.Uploads)
	if errors.Is(err, share.ErrHiddenNameTaken) {
		return unfinished{}, refusal{http.StatusConflict, err.Error()}
	} else if err != nil {
		return unfinished{}, err
	}
	return unfinished{dir: dir, name: name}, p.withRoom(top+"/", func() error { return dir.Files.CreateFile(name, nil, 0o600) })
}

func (p pageUpload) digestOfUnfinished() error {
	return p.sendDigest(func() (*posixclient.File, error) {
		name, err := p.unfinishedName("digest")
		if err != nil {
			return nil, err
		}
		_, f, err := p.openUnfinished(name, os.O_RDONLY)
		return f, err
	})
}

// digestOfFile lets the page find out whether a file is there already.
func (p pageUpload) digestOfFile() error {
	return p.sendDigest(func() (*posixclient.File, error) { return p.Files.Open(p.path, os.O_RDONLY, 0) })
}

// sendDigest replies with the SHA-256 of the range that the query names.
func (p pageUpload) sendDigest(open func() (*posixclient.File, error)) error {
	at, atErr := p.byteCount("at")
	size, sizeErr := p.byteCount("size")
	if err := cmp.Or(atErr, sizeErr); err != nil {
		return err
	}
	if size > digestBytesMax {
		return refusal{http.StatusBadRequest, "a digest covers at most 16 MiB"}
	}
	f, err := open()
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	content := p.buffers.NewReader(f, at+size)
	defer content.Discard()
	hash := sha256.New()
	if _, err := io.CopyBuffer(hash, io.NewSectionReader(content, at, size), make([]byte, copyBytes)); err != nil {
		return err
	}
	return p.sendJSON(hex.EncodeToString(hash.Sum(nil)))
}

// appendPart keeps what has arrived of a part that is cut off. A browser repeats such a request without telling the page.
// So the bytes that are stored already are skipped: a refusal would make the page send the part a third time.
func (p pageUpload) appendPart() error {
	name, nameErr := p.unfinishedName("part")
	at, atErr := p.byteCount("at")
	if err := cmp.Or(nameErr, atErr); err != nil {
		return err
	}
	if err := p.reserve(p.changeOfUnfinished(name)); err != nil {
		return err
	}
	u, f, err := p.openUnfinished(name, os.O_WRONLY)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // all changes are durable already
	if err := u.lock(f, posixclient.LockShared); err != nil {
		return err
	}
	stat, err := f.Stat()
	if err != nil || at > stat.Size() {
		return cmp.Or[error](err, errUploadLength)
	}
	if _, err = io.CopyN(io.Discard, p.content, stat.Size()-at); err == nil {
		err = receive(p.buffers, p.keeper().Target(f, u.path()), stat.Size(), p.content)
	}
	if err != nil && err != io.EOF {
		return err
	}
	p.out.WriteHeader(http.StatusNoContent)
	return nil
}

func (p pageUpload) finish() error {
	name, nameErr := p.unfinishedName("finish")
	size, sizeErr := p.byteCount("size")
	mtime, mtimeErr := p.wantedMtime()
	old, statErr := p.statIfExists(p.path)
	if err := cmp.Or(nameErr, sizeErr, mtimeErr, statErr); err != nil {
		return err
	}
	if old != nil && old.IsDir() {
		return cmp.Or[error](p.checkConditions(), syscall.EISDIR)
	}
	if err := p.reserve(change{path: p.path, name: old == nil}, p.changeOfUnfinished(name)); err != nil {
		return err
	}
	u, f, err := p.openUnfinished(name, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // all changes are durable already
	if stat, err := f.Stat(); err != nil || stat.Size() != size {
		return cmp.Or[error](err, errUploadLength)
	}
	if err := p.adoptAttributes(f, mtime); err != nil {
		return err
	}
	if err := withoutDescription(f, func() error { return p.nameUnfinished(u, old != nil && p.mayReplace()) }); err != nil {
		return err
	}
	if stat, err := f.Stat(); err == nil {
		p.out.Header().Set("ETag", etag(stat))
	}
	return p.sendStatus(http.StatusCreated, nil)
}

// adoptAttributes gives f what a PUT would give its file. A renamed file inherits nothing from its new directory, so the
// group and the permissions come from an unnamed file in there.
func (p pageUpload) adoptAttributes(f *posixclient.File, mtime *time.Time) error {
	model := &upload{x: p.exchange, path: p.path, mode: 0o666, replace: p.mayReplace()}
	if err := model.open(); err != nil {
		return err
	}
	defer func() { _ = model.file.Close() }()
	if err := copyPermissions(model.file, f); err != nil {
		return err
	}
	if model.replace {
		if err := (&upload{x: p.exchange, path: p.path, file: f}).inherit(); err != nil && !isMissing(err) {
			return err
		}
	}
	if mtime == nil {
		return nil
	}
	return f.Chtimes(time.Now(), *mtime)
}

func copyPermissions(from, to *posixclient.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	stat, _ := posixclient.StatOf(info)
	if err := to.Chown(-1, int(stat.GID)); errors.Is(err, syscall.EPERM) {
		return to.Chmod(info.Mode().Perm() &^ unix.S_IRWXG) // another group must not get the rights of that one
	} else if err != nil {
		return err
	}
	acl, err := from.Getxattr(layout.XattrACLAccess)
	if err == nil {
		err = to.Setxattr(layout.XattrACLAccess, acl, 0)
	} else if errors.Is(err, syscall.ENODATA) {
		err = to.Removexattr(layout.XattrACLAccess)
	}
	if err != nil && !errors.Is(err, syscall.ENODATA) {
		return err
	}
	return to.Chmod(info.Mode().Perm())
}

// nameUnfinished needs no copy, because a rename takes a file with one name across the border of a quota.
func (p pageUpload) nameUnfinished(u unfinished, replaces bool) error {
	name, err := resolveParent(p.Files, p.path)
	if err != nil {
		return inDirectory(err)
	}
	rename := func(flags uint32) error {
		err := u.dir.Move(p.user.WhileLoggedIn(), u.path(), name, flags)
		// The source remains if somebody has linked the file, so that it was copied. It then expires.
		return changedIfTaken(unless(share.ErrSourceRemains, err))
	}
	if !replaces {
		return rename(posixclient.RenameNoReplace)
	}
	return pageTrash{p.exchange}.replaceFile(u.path(), name, rename)
}

func (p pageUpload) discard() error {
	name, err := p.unfinishedName("discard")
	if err != nil {
		return err
	}
	if err := p.reserve(p.changeOfUnfinished(name)); err != nil {
		return err
	}
	u, err := p.findUnfinished(name)
	if err == nil {
		err = u.dir.Files.Unlink(u.name)
	}
	return p.sendStatus(http.StatusNoContent, unless(errUploadGone, err))
}
