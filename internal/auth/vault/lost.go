package vault

import (
	"encoding/json"
	stderrors "errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/jsonfile"
)

// A vault that has lost its entry "encrypted", as when e2fsck has repaired the directory.

// ErrInnerMissing is part of the error for a directory that was a vault, and lacks Inner.
var ErrInnerMissing = stderrors.New("has lost its directory " + innerName)

// sentinelFiles are the values of Sentinel.File.
var sentinelFiles = []string{"node.json", "label.json"}

// hasLostInner tells such a directory from one that Create works on, and from a copy that is used without encryption.
// It looks at the entries in the order in which a concurrent Create cannot mislead it.
func (d Dir) hasLostInner() bool {
	return len(d.wrappedKeyIDs()) > 0 && !hostfile.Exists(filepath.Join(d.Path, draftName)) &&
		!hostfile.Exists(d.Inner()) && !slices.ContainsFunc(sentinelFiles, d.isPlainIdentity)
}

// isPlainIdentity reports whether a file exists, and is no Sentinel.
func (d Dir) isPlainIdentity(name string) bool {
	content, err := hostfile.ReadSmall(filepath.Join(d.Path, name))
	var frame struct {
		Body sentinelBody `json:"body"`
	}
	return err == nil && json.Unmarshal(content, &frame) == nil && frame.Body.Data != innerName
}

// wrappedKeyIDs returns the identifier of the key in each intact wrap.
func (d Dir) wrappedKeyIDs() (ids []string) {
	for _, name := range d.WrapNames() {
		var w wrap
		content, err := hostfile.ReadSmall(d.wrapPath(name))
		if err == nil && jsonfile.Decode(content, wrapMagic, wrapVersion, &w) == nil {
			ids = append(ids, w.KeyID)
		}
	}
	return ids
}

// InnerMissingError says how to get Inner back. It has ErrInnerMissing.
func (d Dir) InnerMissingError() error {
	dir := escape.ShellWord(d.Path)
	next := "look for it in lost+found at the top of that file system, where e2fsck may have put it"
	switch found := d.findLost(); {
	case len(found) > 0:
		next = d.adviceFor(found)
	case os.Geteuid() != 0:
		next += "; to search there, run as root: dfs unlock " + dir
	default:
		next += "; only if it is gone for good, run: " + advice.MoveContentsAside(d.Path)
	}
	return errors.New(errors.KindInvalid, "%s %w; keep %s, which has its only keys; %s", dir, ErrInnerMissing, wrapsName, next)
}

// adviceFor takes the result of findLost. It prints a command only if one directory stands out as Inner.
func (d Dir) adviceFor(found []string) string {
	var names, likely []string
	for _, path := range found {
		names = append(names, escape.Name(filepath.Base(path)))
		if mayHaveKeyFile(path) {
			likely = append(likely, path)
		}
	}
	list := "in " + escape.ShellWord(filepath.Dir(found[0])) + ", also keep " + strings.Join(names, ", ")
	if len(likely) != 1 {
		return list + "; each may be that directory, or only a subdirectory of it"
	}
	return list + "; it is probably " + escape.Name(filepath.Base(likely[0])) + "; to put it back, run: mv -T " +
		escape.ShellWord(likely[0]) + " " + escape.ShellWord(d.Inner())
}

// mayHaveKeyFile goes by the size, because a locked directory hides its names.
func mayHaveKeyFile(dir string) bool {
	entries, _ := os.ReadDir(dir) // an unreadable directory shows no such file
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool {
		file, err := entry.Info()
		return err == nil && file.Mode().IsRegular() && file.Size() == int64(len(fscrypt.Key{}))
	})
}

// findLost returns the directories in this file system's lost+found that have the key of a wrap. The subdirectories of
// Inner have that key too.
func (d Dir) findLost() (found []string) {
	ids, lost := d.wrappedKeyIDs(), filepath.Join(topOf(d.Path), "lost+found")
	entries, _ := os.ReadDir(lost) // only root may read it
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		path := filepath.Join(lost, entry.Name())
		if id, err := fscrypt.PolicyOf(path); err == nil && slices.Contains(ids, id.String()) {
			found = append(found, path)
		}
	}
	return found
}

// topOf returns the top directory of the file system that has dir.
func topOf(dir string) string {
	if absolute, err := filepath.Abs(dir); err == nil {
		dir = absolute
	}
	return fstab.MountPointOf(dir)
}
