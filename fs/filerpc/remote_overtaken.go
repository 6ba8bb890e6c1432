package filerpc

import (
	"cmp"
	"context"
	"math"
	"slices"

	"dfs/fs"
	"dfs/fs/internal/overtaken"
	"dfs/internal/base/errors"
	"dfs/internal/base/lineage"
	"dfs/internal/client/fileconn"
	"dfs/internal/wire/filepb"
)

// A thin mount applies rule 1 of package overtaken: a process that has lost a file lock changes nothing until it has
// closed that descriptor. The mount does not know the lock's directory, so it refuses new files too.

// remoteFile is an open file or directory of a Remote.
type remoteFile struct {
	*fileconn.Open
	id     fs.Handle
	opener uint32            // a kernel's thread
	holder *overtaken.Holder // of its last file lock; guarded by Remote.mu
}

// noteLock follows a request for a file lock that has succeeded.
func (r *Remote) noteLock(ctx context.Context, h fs.Handle, l fs.FileLock) {
	request := lineage.RequestOf(ctx)
	if request == nil || l.Type == fs.LockUnlock {
		return
	}
	caller := overtaken.Caller(request)
	r.mu.Lock()
	defer r.mu.Unlock()
	if f := r.table[h]; f != nil && caller != nil {
		f.holder = overtaken.NewHolder(f.holder, caller, f.opener, overtaken.Lock{Ino: f.Ino(), IsFlock: l.Flock, IsWhole: l.IsWhole()})
		r.locked[h] = f
	}
}

// checkLocks precedes each attempt of a change. through may be nil.
func (r *Remote) checkLocks(ctx context.Context, a *fileconn.Attachment, through *fileconn.Open) error {
	request := lineage.RequestOf(ctx)
	if request == nil {
		return nil
	}
	for i, f := range r.lockedBy(request) {
		// The node loses all its locks with its own session. So one question is enough, and an fsync is the cheapest.
		asksNode := i == 0 && f.Open != through
		err := f.Through(func(ctx context.Context, a *fileconn.Attachment, h *filepb.Handle) (err error) {
			if asksNode {
				_, err = a.Files.Fsync(ctx, &filepb.HandleRequest{Handle: h})
			}
			return err
		})(ctx, a)
		if errors.Is(err, errors.KindIO) {
			request.Mount.AwaitCloses(ctx, f.Ino())
		}
		switch {
		case err == nil:
		case f.Alive() != nil:
			return r.checkLocks(ctx, a, through)
		case errors.Is(err, errors.KindIO):
			p := overtaken.Refusal{Process: f.holder.Living()}.Program()
			return errors.New(errors.KindIO, "the mount refuses writes by %s: %w", p.Who(), err)
		default:
			return err
		}
	}
	return nil
}

// lockedBy returns the files on whose locks the caller relies, the oldest first.
func (r *Remote) lockedBy(request *lineage.Request) []remoteFile {
	var files []remoteFile
	r.mu.Lock()
	for _, f := range r.locked {
		files = append(files, *f)
	}
	r.mu.Unlock()
	files = slices.DeleteFunc(files, func(f remoteFile) bool {
		if !f.HoldsLocks() {
			return true
		}
		caller := overtaken.Caller(request)
		f.holder.FindHeir(caller, math.MaxInt64)
		return !f.holder.Covers(caller)
	})
	slices.SortFunc(files, func(a, b remoteFile) int { return cmp.Compare(a.id, b.id) })
	return files
}
