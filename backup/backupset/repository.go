package backupset

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"time"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/extract"
	"dfs/backup/online"
	"dfs/backup/repo"
	"dfs/backup/repo/browse"
	"dfs/backup/repo/format"
	"dfs/backup/repo/load"
	"dfs/backup/repo/prune"
	"dfs/backup/repo/save"
	"dfs/backup/target"
	"dfs/internal/base/errors"
)

// Repository is a Set in an open repository. The caller closes it.
type Repository struct {
	repo     *repo.Repository
	observer Observer
}

var _ Set = (*Repository)(nil)

// ErrNoBackups is in the error of a Repository that has no backup to read.
var ErrNoBackups = repo.ErrNoBackups

// IsRepository reports whether a TARGET is to be opened as a Repository. Any other is a Chain.
func IsRepository(text string) bool {
	a, err := target.Parse(text)
	return err == nil && text != Pipe && repo.At(a)
}

// OpenRepository connects to an existing repository.
func OpenRepository(ctx context.Context, a target.Address, o target.Options, observer Observer) (*Repository, error) {
	r, err := repo.Dial(ctx, a, o)
	if err != nil {
		return nil, err
	}
	return &Repository{repo: r, observer: observer}, nil
}

// CreateRepository creates a repository in a new or empty target. Every backup in it is encrypted to the recipients.
func CreateRepository(ctx context.Context, a target.Address, o target.Options, to archive.Recipients,
	observer Observer,
) (*Repository, error) {
	o.Create = true
	t, err := target.Open(ctx, a, o)
	if err != nil {
		return nil, err
	}
	r, err := repo.Init(ctx, t, a, to)
	if err != nil {
		t.Close()
		return nil, err
	}
	if !a.Remote() {
		if err := backup.MarkRepository(a.Path); err != nil {
			observer.Notice("warning: until the first backup, dfs cannot tell if this disk is not mounted: " + err.Error())
		}
	}
	return &Repository{repo: r, observer: observer}, nil
}

// Close closes the connections to the target.
func (r *Repository) Close() { r.repo.Target.Close() }

// IsEncrypted reports whether the repository has recipients.
func (r *Repository) IsEncrypted() bool { return len(r.repo.Recipients.Texts()) > 0 }

// Command returns a dfs command on this repository, ready to be pasted.
func (r *Repository) Command(words string) string { return r.repo.Command(words) }

// Browse mounts all backups below dir, until ctx ends or dir is unmounted.
func (r *Repository) Browse(ctx context.Context, d *archive.Decoder, dir string, log *slog.Logger) error {
	return browse.Serve(ctx, r.repo, d, dir, r.observer.Begin("reading"), log)
}

func (r *Repository) pathOf(n format.Name) string {
	return strings.TrimSuffix(r.repo.Address.String(), "/") + "/" + n.String()
}

// Save implements Set.
func (r *Repository) Save(ctx context.Context, from online.Cluster, o SaveOptions) (Saved, error) {
	fixed := r.repo.Recipients
	choosesRecipients := len(o.Recipients.Texts()) > 0 || o.NoEncryption
	if choosesRecipients && o.Recipients.Digest() != fixed.Digest() {
		return Saved{}, errors.New(errors.KindInvalid, "the recipients of %s are fixed (%s); leave the flag out, "+
			"or create another repository", r.repo.Address, cmp.Or(strings.Join(fixed.Texts(), ", "), "none"))
	}
	source, err := from.OpenSnapshots(ctx)
	if err != nil {
		return Saved{}, err
	}
	defer source.Close()
	start := time.Now()
	run, err := save.Run(ctx, source.Cluster, r.repo, save.Options{Snapshot: o.Snapshot, Full: o.Full,
		AllowForeign: o.AllowForeign, LeaveOut: o.LeaveOut, LeaveNothingOut: o.LeaveNothingOut,
		Reporter: r.observer.Begin("backing up")})
	if err != nil {
		return Saved{}, err
	}
	saved := Saved{Refreshed: run.Refreshed, LeftOut: run.LeftOut, Took: time.Since(start),
		Header: run.Header, Number: int(run.Root.Number), Path: r.pathOf(run.Root),
		Resumed: run.Resumed, Read: run.Read, Written: run.Written, Incomplete: run.Incomplete}
	if run.Incomplete {
		saved.Err = repo.ErrIncomplete(run.Root)
	}
	return saved, nil
}

// Prune implements Set.
func (r *Repository) Prune(ctx context.Context, o PruneOptions) (Pruned, error) {
	if o.CheckKey {
		newest, err := r.repo.Find(ctx, "")
		if err == nil {
			_, err = r.readerFor(ctx, newest, o.Decoder)
		}
		if err != nil {
			return Pruned{}, err
		}
	}
	o.Reporter = r.observer.Begin("verifying")
	result, err := prune.Run(ctx, r.repo, o.Options)
	pruned := Pruned{Kept: result.Kept, Freed: result.Freed, Doubt: result.Doubt}
	for _, n := range result.Removed {
		pruned.Removed = append(pruned.Removed, Backup{Number: int(n.Number), Taken: n.Time()})
	}
	return pruned, err
}

// Extract implements Set.
func (r *Repository) Extract(ctx context.Context, from Choice, path, dest string) (extract.Result, error) {
	reader, root, err := r.find(ctx, from)
	if err != nil {
		return extract.Result{}, err
	}
	return extract.Run(ctx, reader.Image(root), path, dest, r.observer.Begin("extracting"))
}

// Restore implements Set.
func (r *Repository) Restore(ctx context.Context, from Choice, into online.Cluster) (Restored, error) {
	reader, root, err := r.find(ctx, from)
	if err != nil {
		return Restored{}, err
	}
	roots, err := r.repo.List(ctx, format.KindRoot)
	if err == nil {
		err = r.explainSeries(ctx, roots)
	}
	if err != nil {
		r.observer.Notice("warning: cannot read the other backups: " + err.Error())
	}
	restoration, err := reader.Restoration(ctx, root)
	if err != nil {
		return Restored{}, err
	}
	restored, err := restoreInto(ctx, into, restoration.Source, r.observer)
	restored.ReportLosses = func(ctx context.Context) error {
		return restoration.ReportLosses(ctx, r.observer.Begin("searching"))
	}
	return restored, err
}

// find returns the chosen backup, and a reader that has its key.
func (r *Repository) find(ctx context.Context, c Choice) (*load.Reader, *format.Root, error) {
	root, err := r.repo.Choose(ctx, c.At)
	if err != nil {
		return nil, nil, err
	}
	reader, err := r.readerFor(ctx, root, c.Decoder)
	return reader, root, err
}

// readerFor checks that the key opens a backup. Damage is left for the reader to meet.
func (r *Repository) readerFor(ctx context.Context, root *format.Root, d *archive.Decoder) (*load.Reader, error) {
	reader := load.NewReader(r.repo, d)
	return reader, errors.Ignore(reader.CheckKey(ctx, root), errors.KindCorrupt)
}
