package trash

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"dfs/internal/auth/account"
	"dfs/share"
)

const (
	infoSuffix = ".trashinfo"
	// infoBytesMax has room for the longest path in percent-encoding.
	infoBytesMax = 16 << 10
	dateLayout   = "2006-01-02T15:04:05" // in local time, as the specification demands
	// sparedLine ends the info file of a spared entry.
	sparedLine = "X-Dfs-Spared=true\n"
)

// info is the content of an info file. An entry that a desktop has made, or whose info file is damaged, never expires.
type info struct {
	origin           string // a path in the share
	deleted, expires time.Time
	isSpared         bool
}

func infoPath(key string) string { return path.Join(infoDir, key+infoSuffix) }

// encode writes the origin relative to the top folder, or else as a path of the cluster.
func (i info) encode(top string) []byte {
	origin, isInside := strings.CutPrefix(i.origin, top+"/")
	if !isInside {
		origin = account.Root + i.origin
	}
	return fmt.Appendf(nil, "[Trash Info]\nPath=%s\nDeletionDate=%s\nX-Dfs-Expires=%s\n",
		(&url.URL{Path: origin}).EscapedPath(), i.deleted.Local().Format(dateLayout), i.expires.UTC().Format(time.RFC3339))
}

// decodeInfo leaves out what it cannot understand.
func decodeInfo(text, top string) (i info) {
	i.isSpared = strings.HasSuffix(text, sparedLine)
	for line := range strings.Lines(text) {
		switch field, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), "="); field {
		case "Path":
			i.origin = decodeOrigin(value, top)
		case "DeletionDate":
			i.deleted, _ = time.ParseInLocation(dateLayout, value, time.Local)
		case "X-Dfs-Expires":
			i.expires, _ = time.Parse(time.RFC3339, value)
		}
	}
	return i
}

// decodeOrigin keeps only the last name of a path that leads out of the share. It returns "" if there is none.
func decodeOrigin(value, top string) string {
	origin, err := url.PathUnescape(value)
	cleaned := path.Clean("/" + origin)
	if err != nil || cleaned == "/" || strings.ContainsRune(origin, 0) {
		return ""
	}
	if !path.IsAbs(origin) {
		return top + cleaned
	}
	if inShare, ok := strings.CutPrefix(cleaned, account.Root+"/"); ok && strings.Contains(inShare, "/") {
		return "/" + inShare
	}
	return path.Join(top, path.Base(cleaned))
}

// readInfo puts an entry of unknown origin into the top folder, under its key.
func (t Trash) readInfo(key string) (info, error) {
	text, err := t.readInfoFile(key)
	if err != nil && !concernsOneName(err) {
		return info{}, err
	}
	i := decodeInfo(string(text), t.Top)
	if i.origin == "" {
		listable, _, _ := strings.Cut(key, share.ViewerMark)
		i.origin = path.Join(t.Top, listable)
	}
	return i, nil
}

func (t Trash) readInfoFile(key string) ([]byte, error) {
	f, err := t.Files.Open(infoPath(key), os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, infoBytesMax))
}

// concernsOneName is false for a failure of the cluster, and for the EPERM of a login that has ended.
func concernsOneName(err error) bool {
	no, _ := errors.AsType[syscall.Errno](err)
	switch no {
	case syscall.ENOENT, syscall.EACCES, syscall.ENOTDIR, syscall.EISDIR, syscall.ELOOP, syscall.ENXIO, syscall.ENAMETOOLONG:
		return true
	}
	return false
}
