package trash

import (
	"errors"
	"fmt"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"dfs/posixclient"
)

// purgingPrefix marks an entry whose removal has begun, so that nobody restores a part of it. An expiry also marks each
// file in an entry before its unlink.
const purgingPrefix = ".dfs-purging-"

// emptyingAttr is an empty extended attribute of each directory that a removal has entered. The unlinks raise the ctime
// of such a directory. The attribute tells it from one that was moved in, so an expiry can finish an interrupted removal.
const emptyingAttr = "user.dfs.emptying"

var markedName = regexp.MustCompile(`(?s)^until-(\d+)-(.+)$`) // after purgingPrefix

// mark is the name of what is being removed: ".dfs-purging-until-NANOSECONDS-KEY", or ".dfs-purging-KEY".
type mark struct {
	key string
	// cutoff is the latest change that the removal covers. An expiry that finishes it spares what has changed later.
	// It is zero if unknown.
	cutoff time.Time
}

func (m mark) name() string {
	if m.cutoff.Unix() <= 0 {
		return purgingPrefix + m.key
	}
	return fmt.Sprintf("%suntil-%d-%s", purgingPrefix, m.cutoff.UnixNano(), m.key)
}

// parseMark takes a name without a mark for the key.
func parseMark(name string) (_ mark, isMarked bool) {
	rest, isMarked := strings.CutPrefix(name, purgingPrefix)
	if match := markedName.FindStringSubmatch(rest); isMarked && match != nil {
		if nanos, err := strconv.ParseInt(match[1], 10, 64); err == nil {
			return mark{key: match[2], cutoff: time.Unix(0, nanos)}, true
		}
	}
	return mark{key: rest}, isMarked
}

// setMark returns the file's new path. That is its old one if there is no room for the mark.
func (t Trash) setMark(name string, m mark) (string, error) {
	marked := path.Join(path.Dir(name), m.name())
	err := t.Files.Rename2(name, marked, posixclient.RenameNoReplace)
	if errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.ENAMETOOLONG) {
		return name, nil
	}
	return marked, err
}

// whileMarked marks a file or folder unless it has a mark, and calls remove with its path. It then unmarks what a further
// attempt could not remove either. A partial copy keeps its mark, or its move could go on with a part of it.
func (t Trash) whileMarked(name string, m mark, remove func(marked string) error) (err error) {
	marked := name
	if path.Base(name) == m.key {
		if marked, err = t.setMark(name, m); err != nil {
			return err
		}
	}
	err = unlessMissing(remove(marked))
	if leavesOthersRemovable(err) && IsKey(m.key) {
		_ = t.Files.Rename2(marked, path.Join(path.Dir(name), m.key), posixclient.RenameNoReplace) // else it keeps the mark
	}
	return err
}

// lockPurge takes the flock on an entry's info file, which tells a running purge from an interrupted one. No file's safety
// depends on it, so an entry that cannot be locked counts as free.
func (t Trash) lockPurge(key string, how int) (unlock func(), isBusy bool) {
	f, err := t.Files.Open(infoPath(key), os.O_RDONLY|posixclient.OpenNoFollow, 0)
	if err != nil {
		return func() {}, false
	}
	return func() { _ = f.Close() }, errors.Is(f.Flock(how|posixclient.LockNoWait), syscall.EAGAIN)
}
