package vault

import (
	"cmp"
	stderrors "errors"
	"os"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// Which recipient may follow which; see "A wrap never goes back" in the package comment.

// replacedMax bounds the earlier recipients that a wrap remembers.
const replacedMax = 64

// ErrNotNewer is part of the error with which a wrap refuses a recipient.
var ErrNotNewer = stderrors.New("is not known to be newer")

// Successor is the recipient that a cluster names for the wrap of its recovery key or its passphrase.
type Successor struct {
	Recipient
	// MayHaveForked says that the cluster was recovered since it made the vault. The survivor may have missed a change
	// that the vault has seen.
	MayHaveForked bool
}

// Advance is KeepWrap for the recovery key and the passphrase. It fails with ErrNotNewer, and changes nothing, if the
// wrap would go back.
func (d Dir) Advance(name string, to Successor) (changed bool, _ error) {
	next := wrap{Recipient: to.Recipient}
	switch old, err := d.readWrap(name); {
	case errors.Is(err, errors.KindTooNew):
		return false, err
	case err != nil && !isDamage(err) && !d.mayReplace(name, wrap{}, to):
		return false, errors.New(errors.KindOf(err), "%w; if that lasts, run: dfs encryption set "+
			"--new-recovery-key", err)
	case err != nil:
	case old.Public == to.Public && old.Made >= to.Made:
		return false, nil
	case old.Public == to.Public: // the wrap learns the date
		next.Replaced = old.Replaced
	case !d.mayReplace(name, old, to):
		return false, errors.New(errors.KindStale, "%s keeps its wrap for %s, because the cluster's %s %w",
			escape.ShellWord(d.Path), old.Public, to.Public, ErrNotNewer)
	default:
		replaced := append(old.Replaced, old.Public)
		next.Replaced = replaced[max(0, len(replaced)-replacedMax):]
	}
	key, err := d.Key()
	if err != nil {
		return false, err
	}
	return true, d.writeWrap(name, key, next)
}

// isDamage reports whether an error of readWrap shows that the wrap opens nothing. A read error may pass.
func isDamage(err error) bool {
	return os.IsNotExist(err) || errors.Is(err, errors.KindCorrupt) || errors.Is(err, errors.KindForeign)
}

func (d Dir) mayReplace(name string, old wrap, to Successor) bool {
	switch {
	case old.Made != 0 && to.Made != 0:
		return to.Made > old.Made
	case slices.Contains(old.Replaced, to.Public):
		return false
	case to.MayHaveForked:
		written := d.lastWrite(name)
		return written != 0 && to.Made > written
	}
	return true
}

// DateOf returns the date that a new recipient must exceed to be sure to replace a wrap, or 0 if there is no wrap.
func (d Dir) DateOf(name string) int64 {
	w, _ := d.readWrap(name) // zero after an error
	return cmp.Or(w.Made, d.lastWrite(name))
}

// lastWrite stands in for an unknown date, because a key is made before its wrap is written. It is 0 after an error.
func (d Dir) lastWrite(name string) int64 {
	file, err := os.Lstat(d.wrapPath(name))
	if err != nil {
		return 0
	}
	return file.ModTime().UnixNano()
}

// IsAhead reports whether the dates prove that a wrap is for a newer recipient than other.
func (d Dir) IsAhead(name string, other Recipient) bool {
	w, _ := d.readWrap(name) // zero after an error
	return other.Made != 0 && w.Made > other.Made
}
