package davd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"slices"
	"syscall"

	"dfs/posixclient"
	"dfs/share"
)

var errQuotaInTheWay = refusal{http.StatusConflict, "the destination is a directory with a quota; a file cannot replace it"}

var errHalfMoved = errors.New("the move has failed, and a part of the source may be at the destination")

// replacement is a transfer that takes several steps:
//
//  1. It finds the directories to keep. A quota ends with its directory, so a directory that both trees have is kept
//     if it has a quota or leads to a kept one. Only its entries are replaced.
//  2. A COPY makes its copies under temporary names, so that undoing them removes nothing that others have saved.
//  3. It renames what is in the way, within its directory, and moves the copies or the source into place.
//  4. After a success it removes what it has set aside. After a failure it undoes each step, the last one first.
type replacement struct {
	*transfer
	kept         map[string]bool
	staged       map[string]string // the final names of a COPY's temporary ones
	undo, commit []func() error
	remains      error // of a move that has left a part of its source
}

// run lets a file replace a file atomically.
func (t *transfer) run() error {
	oldIsDir := t.old != nil && t.old.IsDir()
	switch {
	case t.source.IsDir() || oldIsDir:
		return (&replacement{transfer: t, kept: map[string]bool{}, staged: map[string]string{}}).run()
	case !t.isMove:
		return t.copyFile(t.from, &upload{path: t.to, mode: t.source.Mode().Perm(), mtime: t.mtime, replace: t.overwrite})
	case t.overwrite:
		return t.move(t.from, t.to, 0)
	}
	return t.move(t.from, t.to, posixclient.RenameNoReplace)
}

// move outlives its client, which may give up on a long copy into a quota.
func (t *transfer) move(from, to string, flags uint32) error {
	return t.keeper().Move(context.WithoutCancel(t.http.Context()), from, to, flags)
}

func (r *replacement) run() error {
	err := r.apply()
	if err == nil {
		r.cleanUp(r.commit) // the transfer is complete, even if a part of the old version stays aside
		return r.remains
	}
	slices.Reverse(r.undo)
	isUndone := r.cleanUp(r.undo) && r.remains == nil
	if movesEntries := r.isMove && len(r.kept) > 0; movesEntries && !isUndone {
		return fmt.Errorf("%w: %w", errHalfMoved, err)
	}
	return err
}

// cleanUp runs all steps, and reports whether they have succeeded.
func (r *replacement) cleanUp(steps []func() error) (ok bool) {
	ok = true
	for _, step := range steps {
		if err := step(); err != nil {
			r.Log.Error("a COPY or MOVE has left files behind", "destination", r.to, "error", err)
			ok = false
		}
	}
	return ok
}

func (r *replacement) apply() error {
	if err := r.findQuotas(); err != nil {
		return err
	}
	if !r.isMove {
		if err := r.place(r.from, r.to, r.source); err != nil {
			return err
		}
	}
	if r.old != nil {
		if err := r.setAside(r.to); err != nil {
			return err
		}
	}
	if r.isMove {
		return r.place(r.from, r.to, r.source)
	}
	return r.publishStaged()
}

func (r *replacement) findQuotas() error {
	switch {
	case r.old == nil || !r.old.IsDir():
		return nil
	case r.source.IsDir():
		return r.findKept(r.from, r.to)
	}
	err := r.probeQuota(r.to)
	if errors.Is(err, syscall.EXDEV) {
		return errQuotaInTheWay
	}
	return err
}

// probeQuota returns EXDEV if dir has a quota. A client may not list quotas, but no directory can be renamed into one.
func (r *replacement) probeQuota(dir string) error {
	outside := nameBeside(dir)
	inside := path.Join(dir, path.Base(outside))
	if err := r.Files.Mkdir(outside, 0o700); err != nil {
		return err
	}
	if err := r.Files.Rename(outside, inside); err != nil {
		return cmp.Or(r.Files.Rmdir(outside), err)
	}
	return r.Files.Rmdir(inside)
}

// findKept walks the directories that both trees have. It also keeps one that it cannot probe.
func (r *replacement) findKept(from, to string) error {
	if r.probeQuota(to) != nil {
		for dir := to; contains(r.to, dir); dir = path.Dir(dir) {
			r.kept[dir] = true
		}
	}
	if !r.deep {
		return nil
	}
	return r.eachEntry(from, func(entry os.FileInfo) error {
		if !entry.IsDir() {
			return nil
		}
		old, err := ifExists(r.Files.Lstat(path.Join(to, entry.Name())))
		if err != nil || old == nil || !old.IsDir() {
			return err
		}
		return r.findKept(path.Join(from, entry.Name()), path.Join(to, entry.Name()))
	})
}

func (r *replacement) setAside(name string) error {
	if r.isStaged(name) {
		return nil
	}
	if r.kept[name] {
		return r.setEntriesAside(name)
	}
	aside := nameBeside(name)
	if err := r.Files.Rename(name, aside); err != nil {
		return err
	}
	r.undo = append(r.undo, func() error { return r.Files.Rename2(aside, name, posixclient.RenameNoReplace) })
	r.commit = append(r.commit, func() error { return r.keeper().RemoveAll(context.WithoutCancel(r.http.Context()), aside, name) })
	return nil
}

// setEntriesAside lists first, or it would meet the new names.
func (r *replacement) setEntriesAside(dir string) error {
	entries, err := r.Files.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := r.setAside(path.Join(dir, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// place stages the copy of a file or a tree, or moves it to a name that is free or kept.
func (r *replacement) place(from, to string, source os.FileInfo) error {
	if r.kept[to] {
		return r.fill(from, to)
	}
	if !r.isMove {
		return r.stage(from, to, source)
	}
	switch err := r.move(from, to, posixclient.RenameNoReplace); {
	case errors.Is(err, share.ErrSourceRemains): // the destination has the only copy of some files, so it stays
		r.remains = err
	case err != nil:
		return err
	default:
		r.undo = append(r.undo, func() error { return r.move(to, from, posixclient.RenameNoReplace) })
	}
	return nil
}

// fill places the entries of a directory into a kept one.
func (r *replacement) fill(from, to string) error {
	if !r.deep {
		return nil
	}
	err := r.eachEntry(from, func(entry os.FileInfo) error {
		return r.place(path.Join(from, entry.Name()), path.Join(to, entry.Name()), entry)
	})
	if err != nil || !r.isMove {
		return err
	}
	r.commit = append(r.commit, func() error {
		err := r.Files.Rmdir(from)
		if err != nil && r.remains == nil {
			r.remains = fmt.Errorf("%w: %w", share.ErrSourceRemains, err)
		}
		return err
	})
	return nil
}
