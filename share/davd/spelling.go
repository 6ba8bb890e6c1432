package davd

import (
	"errors"
	"net/http"
	"os"
	"path"
	"strings"
	"syscall"

	"golang.org/x/text/unicode/norm"
)

// Unicode can spell "ü" as one character (NFC) or as two (NFD). The file system compares bytes, but a Mac decomposes
// each name that it sends. So a request for a missing name means the entry that is spelled differently.

// scannedBytesMax is the size of the largest directory that is listed for a missing name. It holds some 200 names.
const scannedBytesMax = 16 << 10

func hasSpellings(name string) bool {
	return !norm.NFC.IsNormalString(name) || !norm.NFD.IsNormalString(name)
}

// storedPath returns a path with each component spelled as in its directory. An exact name wins. From the first missing
// component on, the spelling is the client's.
func (q *request) storedPath(sent string) (string, error) {
	if !hasSpellings(sent) {
		return sent, nil
	}
	if isFound, err := q.canFind(sent); isFound || err != nil {
		return sent, err
	}
	names := strings.Split(sent, "/")
	for i, name := range names {
		if !hasSpellings(name) {
			continue
		}
		stored, err := q.storedName(clean(path.Join(names[:i]...)), name)
		if err != nil {
			return sent, err
		}
		if stored == "" {
			break
		}
		names[i] = stored
	}
	return strings.Join(names, "/"), nil
}

// storedTarget is storedPath for the request's own path. A browser removes and moves only names from a listing. If such
// a name is gone, its other spelling is another file.
func (q *request) storedTarget(sent string) (string, error) {
	removesName := q.http.Method == http.MethodDelete || q.http.Method == "MOVE" || q.posts("trash")
	if isBrowser := q.http.Header.Get("Origin") != ""; isBrowser && removesName {
		return sent, nil
	}
	return q.storedPath(sent)
}

// storedName returns "" if dir has no such entry.
func (q *request) storedName(dir, sent string) (string, error) {
	composed := norm.NFC.String(sent)
	for i, name := range []string{sent, composed, norm.NFD.String(sent)} {
		if i > 0 && name == sent {
			continue
		}
		if isFound, err := q.canFind(path.Join(dir, name)); isFound || err != nil {
			return name, err
		}
	}
	return q.mixedName(dir, composed)
}

// mixedName finds a name that is neither composed nor decomposed, as when a Mac's name was edited in a browser. No
// lookup can guess it, so only small directories are searched.
func (q *request) mixedName(dir, composed string) (found string, _ error) {
	stat, err := q.Files.Stat(dir)
	if err != nil || !stat.IsDir() || stat.Size() > scannedBytesMax {
		return "", unlessUnusable(err)
	}
	err = q.eachEntry(dir, func(entry os.FileInfo) error {
		if found == "" && norm.NFC.String(entry.Name()) == composed {
			found = entry.Name()
		}
		return nil
	})
	return found, unlessUnusable(err)
}

func (q *request) canFind(name string) (bool, error) {
	_, err := q.Files.Lstat(name)
	return err == nil, unlessUnusable(err)
}

// unlessUnusable leaves the errors of a path to the request's handler. A name may be too long in one spelling only.
func unlessUnusable(err error) error {
	if errors.Is(err, syscall.ENAMETOOLONG) || errors.Is(err, syscall.EINVAL) {
		return nil
	}
	return unlessHidden(err)
}

// storedDestination is storedPath for a COPY or a MOVE. A MOVE may change only the spelling of its source's name.
func (q *request) storedDestination(sent string) (string, error) {
	stored, err := q.storedPath(sent)
	if respells := q.http.Method == "MOVE" && stored == q.path && sent != q.sentPath; respells {
		return path.Join(path.Dir(stored), path.Base(sent)), err
	}
	return stored, err
}
