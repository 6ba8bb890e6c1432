package snaprestore

import (
	"cmp"
	"context"
	stderrors "errors"
	"path"
	"strings"

	"dfs/fs/fsimage"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// SQLite replays the journal that it finds beside a database. One of another time corrupts that database.

var journalSuffixes = []string{"-wal", "-journal"}

var errStaleJournal = stderrors.New("its database has changed since, and the old journal would corrupt it")

// hasNewer reports whether a present directory has a file at base that its old counterpart lacks, or has otherwise.
func (r *Restorer) hasNewer(ctx context.Context, d *directory, base string) (bool, error) {
	was, oldErr := r.old.child(ctx, d.old, base)
	is, nowErr := r.now.child(ctx, d.now, base)
	return is != nil && is.IsRegular() && !looksEqual(was, is), cmp.Or(oldErr, nowErr)
}

// checkJournal refuses a missing name that would be the journal of a database which stays newer.
func (r *Restorer) checkJournal(ctx context.Context, n *name) error {
	for _, suffix := range journalSuffixes {
		database, isJournal := strings.CutSuffix(n.base, suffix)
		if !isJournal || !r.opt.OnlyMissing {
			continue
		}
		if isStale, err := r.hasNewer(ctx, n.dir, database); isStale || err != nil {
			return cmp.Or(err, errStaleJournal)
		}
	}
	return nil
}

// checkLoneDatabase refuses the rollback of a single file that has a newer journal.
func (r *Restorer) checkLoneDatabase(ctx context.Context) error {
	if len(r.plan.files) != 1 {
		return nil
	}
	n := r.plan.files[0].names[0]
	if !n.dir.isAbove {
		return nil
	}
	for _, suffix := range journalSuffixes {
		if isNewer, err := r.hasNewer(ctx, n.dir, n.base+suffix); isNewer || err != nil {
			return cmp.Or[error](err, errors.New(errors.KindExist, "the newer journal %q would corrupt the old database\n"+
				"restore their folder, with --delete; to go on anyway, add --keep-added", path.Join(n.dir.path, n.base+suffix)))
		}
	}
	return nil
}

// child returns nil if the directory, which may be nil, lacks the name.
func (s snapshot) child(ctx context.Context, header *layout.Inode, base string) (*layout.Inode, error) {
	if header == nil {
		return nil, nil
	}
	dir, err := s.tree.Inode(ctx, header.Ino)
	if err != nil {
		return nil, removedMeanwhile(err)
	}
	way, err := s.tree.Resolve(ctx, dir, base)
	if fsimage.IsAbsent(err) {
		return nil, nil
	}
	return way.Last().Inode, removedMeanwhile(err)
}
