package davd

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dfs/fs/layout"
	"dfs/internal/serve"
	"dfs/posixclient"
)

// The page uploads a large file in parts. Each request has the path that the file is to get, and a random id:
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

// digestBytesMax bounds the range of one digest.
const digestBytesMax = 16 << 20

var errUploadLength = refusal{http.StatusRequestedRangeNotSatisfiable, "the unfinished upload has another length"}

// byteCount reads a parameter of the query.
func (q *request) byteCount(parameter string) (int64, error) {
	n, err := strconv.ParseInt(q.http.URL.Query().Get(parameter), 10, 64)
	if err != nil || n < 0 {
		return 0, refusal{http.StatusBadRequest, "the parameter " + parameter + " must be a number of bytes"}
	}
	return n, nil
}

// fileState replies with what the page needs for a conditional upload, or with null if the name is free.
func (q *request) fileState() error {
	type state struct {
		Size     int64  `json:"size"`
		Modified int64  `json:"modified"`
		IsFolder bool   `json:"isFolder"`
		ETag     string `json:"etag"`
	}
	stat, err := q.statIfExists(q.path)
	if err != nil {
		return err
	}
	var reply *state
	if stat != nil {
		reply = &state{Size: stat.Size(), Modified: stat.ModTime().Unix(), IsFolder: stat.IsDir(), ETag: etag(stat)}
	}
	q.beginJSON()
	return json.NewEncoder(q.out).Encode(reply)
}

func (q *request) beginUpload() error {
	name, nameErr := q.unfinishedName("begin")
	size, sizeErr := q.byteCount("size")
	if err := cmp.Or(nameErr, sizeErr); err != nil {
		return err
	}
	changes := []change{q.changeOfUnfinished(name), {path: q.path, concurrent: true}}
	earlier, earlierErr := q.unfinishedName("from")
	if earlierErr == nil {
		changes = append(changes, q.changeOfUnfinished(earlier))
	}
	if err := q.begin(changes...); err != nil {
		return err
	}
	u, err := q.findUnfinished(name)
	if err == errUploadGone && earlierErr == nil {
		u, err = q.takeOver(earlier, name)
	}
	if err == errUploadGone {
		u, err = q.makeUnfinished(name, size)
	}
	if err != nil {
		return err
	}
	stat, err := u.dir.Files.Lstat(u.name)
	if err != nil {
		return err
	}
	q.beginJSON()
	return json.NewEncoder(q.out).Encode(stat.Size())
}

func (q *request) takeOver(earlier, name string) (unfinished, error) {
	u, err := q.findUnfinished(earlier)
	if err != nil {
		return unfinished{}, err
	}
	f, err := u.open(os.O_RDONLY)
	if err != nil {
		return unfinished{}, err
	}
	defer func() { _ = f.Close() }()
	if err := u.lock(f, posixclient.LockExclusive); err != nil {
		return unfinished{}, err
	}
	return unfinished{dir: u.dir, name: name}, u.dir.Files.Rename2(earlier, name, posixclient.RenameNoReplace)
}

// makeUnfinished first refuses what a PUT would refuse before its body.
func (q *request) makeUnfinished(name string, size int64) (_ unfinished, err error) {
	trial := &upload{q: q, path: q.path, mode: 0o666, replace: q.mayReplace(), announcedBytes: size}
	if err := trial.open(); err != nil {
		return unfinished{}, err
	}
	if err := cmp.Or(trial.checkRoom(), trial.file.Close()); err != nil {
		return unfinished{}, err
	}
	top, err := q.topOf(q.path)
	if err != nil {
		return unfinished{}, err
	}
	dir, err := q.user.MakeHidden(top, serve.Uploads)
	if errors.Is(err, serve.ErrHiddenNameTaken) {
		return unfinished{}, refusal{http.StatusConflict, err.Error()}
	} else if err != nil {
		return unfinished{}, err
	}
	return unfinished{dir: dir, name: name}, dir.Files.CreateFile(name, nil, 0o600)
}

func (q *request) digestOfUpload() error {
	return q.sendDigest(func() (*posixclient.File, error) {
		name, err := q.unfinishedName("digest")
		if err != nil {
			return nil, err
		}
		u, err := q.findUnfinished(name)
		if err != nil {
			return nil, err
		}
		return u.open(os.O_RDONLY)
	})
}

// digestOfFile lets the page find out whether a file is there already, if its time does not tell.
func (q *request) digestOfFile() error {
	return q.sendDigest(func() (*posixclient.File, error) { return q.Files.Open(q.path, os.O_RDONLY, 0) })
}

// sendDigest replies with the SHA-256 of the range that the query names.
func (q *request) sendDigest(open func() (*posixclient.File, error)) error {
	at, atErr := q.byteCount("at")
	size, sizeErr := q.byteCount("size")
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
	content := q.buffers.NewReader(f, at+size)
	defer content.Discard()
	hash := sha256.New()
	if _, err := io.CopyBuffer(hash, io.NewSectionReader(content, at, size), make([]byte, copyBytes)); err != nil {
		return err
	}
	q.beginJSON()
	return json.NewEncoder(q.out).Encode(hex.EncodeToString(hash.Sum(nil)))
}

// openUnfinished begins a change of an unfinished upload, and opens its file.
func (q *request) openUnfinished(name string, flags int, more ...change) (unfinished, *posixclient.File, error) {
	if err := q.begin(append(more, q.changeOfUnfinished(name))...); err != nil {
		return unfinished{}, nil, err
	}
	u, err := q.findUnfinished(name)
	if err != nil {
		return unfinished{}, nil, err
	}
	f, err := u.open(flags)
	return u, f, err
}

// appendPart keeps what has arrived of a part that is cut off. A browser repeats such a request without telling the page.
// So the bytes that are stored already are skipped: a refusal would make the page send the part a third time.
func (q *request) appendPart() error {
	name, nameErr := q.unfinishedName("part")
	at, atErr := q.byteCount("at")
	if err := cmp.Or(nameErr, atErr); err != nil {
		return err
	}
	u, f, err := q.openUnfinished(name, os.O_WRONLY)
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
	if _, err = io.CopyN(io.Discard, q.content, stat.Size()-at); err == nil {
		err = q.receive(f, stat.Size(), q.content)
	}
	if err != nil && err != io.EOF {
		return err
	}
	q.out.WriteHeader(http.StatusNoContent)
	return nil
}

func (q *request) finishUpload() error {
	name, nameErr := q.unfinishedName("finish")
	size, sizeErr := q.byteCount("size")
	mtime, mtimeErr := q.wantedMtime()
	old, statErr := q.statIfExists(q.path)
	if err := cmp.Or(nameErr, sizeErr, mtimeErr, statErr); err != nil {
		return err
	}
	if old != nil && old.IsDir() {
		return cmp.Or[error](q.checkConditions(), syscall.EISDIR)
	}
	u, f, err := q.openUnfinished(name, os.O_RDONLY, change{path: q.path, name: old == nil})
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // all changes are durable already
	if stat, err := f.Stat(); err != nil || stat.Size() != size {
		return cmp.Or[error](err, errUploadLength)
	}
	if err := q.adoptAttributes(f, mtime); err != nil {
		return err
	}
	if err := q.nameUnfinished(u, old != nil && q.mayReplace()); err != nil {
		return err
	}
	q.out.WriteHeader(http.StatusCreated)
	return nil
}

// adoptAttributes gives f what a PUT would give its file. A renamed file inherits nothing from its new directory, so the
// group and the permissions come from an unnamed file in there.
func (q *request) adoptAttributes(f *posixclient.File, mtime *time.Time) error {
	model := &upload{q: q, path: q.path, mode: 0o666, replace: q.mayReplace()}
	if err := model.open(); err != nil {
		return err
	}
	defer func() { _ = model.file.Close() }()
	if err := copyPermissions(model.file, f); err != nil {
		return err
	}
	if model.replace {
		if err := (&upload{q: q, path: q.path, file: f}).inherit(); err != nil && !isMissing(err) {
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
func (q *request) nameUnfinished(u unfinished, replaces bool) error {
	name, err := resolveParent(q.Files, q.path)
	if err != nil {
		return inDirectory(err)
	}
	rename := func(flags uint32) error {
		err := u.dir.Move(q.user.WhileLoggedIn(), u.path(), name, flags)
		if errors.Is(err, serve.ErrSourceRemains) { // somebody has linked the file, so it was copied; it expires
			return nil
		}
		return changedIfTaken(err)
	}
	if !replaces {
		return rename(posixclient.RenameNoReplace)
	}
	return q.replaceFile(name, rename)
}

func (q *request) discardUpload() error {
	name, err := q.unfinishedName("discard")
	if err != nil {
		return err
	}
	if err := q.begin(q.changeOfUnfinished(name)); err != nil {
		return err
	}
	u, err := q.findUnfinished(name)
	if err == nil {
		err = u.dir.Files.Unlink(u.name)
	}
	if err != nil && err != errUploadGone {
		return err
	}
	q.out.WriteHeader(http.StatusNoContent)
	return nil
}
