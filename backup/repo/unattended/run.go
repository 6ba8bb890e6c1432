package unattended

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"slices"
	"time"

	"dfs/backup"
	"dfs/backup/repo"
	"dfs/backup/repo/format"
	"dfs/backup/repo/prune"
	"dfs/backup/repo/save"
	"dfs/backup/repo/verify"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/internal/client/backupjob"
	"dfs/node/jobs"
)

const (
	verifyCycle = 30 * 24 * time.Hour // a job's runs read the whole repository back once in this time
	// verifyBytesMin lets each run read all of a small repository.
	verifyBytesMin = 64 << 20
)

// Run is one run of a job on an open repository.
type Run struct {
	Task     jobs.Task
	Cluster  backup.Cluster
	Repo     *repo.Repository
	Reporter flow.Reporter
	Audits   *Audits // nil: every run is an audit
	Outcome  jobs.Outcome

	audit   audit         // the last one; zero if none counts
	since   format.Name   // the new backup, or zero if an audit is due
	checked verify.Result // of the last verification
}

// Do backs up and verifies, and prunes if the run is an audit. If the last run has failed after its backup, Do first
// verifies that one. It then adds another only if that one is damaged or removed, or for a user who waits.
func (r *Run) Do(ctx context.Context) error {
	if r.Audits == nil {
		return r.steps(ctx)
	}
	r.audit = r.Audits.take(r.Repo.ID)
	err := r.steps(ctx)
	if err == nil && r.Outcome.Damage == "" && r.Outcome.Doubt == "" {
		r.Audits.put(r.Repo.ID, r.audit)
	}
	return err
}

func (r *Run) steps(ctx context.Context) error {
	t := r.Task
	r.Cluster.Node = t.Node
	sameDisk := slices.Index(t.Repositories, r.Repo.ID) == 0
	isRetry := sameDisk && t.HasCurrentBackup(time.Now())
	if isRetry {
		newest, err := r.verify(ctx, !t.Unsettled.Verified)
		if err != nil {
			return err
		}
		if removed := newest.Name.Number < t.Unsettled.Number; removed {
			r.Outcome.Whole = false
		} else if newest.Err == nil && !t.Requested {
			return r.finish(ctx, newest)
		}
	}
	if err := r.save(ctx); err != nil {
		return err
	}
	newest, err := r.verify(ctx, !isRetry)
	if err != nil {
		return err
	}
	return r.finish(ctx, newest)
}

func (r *Run) save(ctx context.Context) error {
	options := save.Options{AllowForeign: r.Task.AllowForeign || !r.Task.Guarded, Reporter: r.Reporter,
		LeaveOut: r.Task.LeaveOut, LeaveNothingOut: len(r.Task.LeaveOut) == 0}
	saved, err := save.Run(ctx, r.Cluster, r.Repo, options)
	if repo.MayBeFull(err) {
		r.audit = audit{}
		if pruned, failure := r.prune(ctx); failure != nil {
			r.Reporter.Noticef("cannot make room: %v", failure)
		} else if len(pruned.Removed) > 0 {
			saved, err = save.Run(ctx, r.Cluster, r.Repo, options)
		}
	}
	r.Outcome.Empty = stderrors.Is(err, backup.ErrNothingToBackUp) && errors.Is(err, errors.KindNotExist)
	if errors.Is(err, errors.KindForeign) {
		return fmt.Errorf("the settings of dfs backup job add do not allow this target: %w", err)
	} else if err != nil {
		return err
	}
	r.audit.added += saved.Written
	// A repaired copy has no finding, so only its root says that it must be read back.
	if !saved.Repaired && !r.audit.isDue(r.Task, saved.Root.Time()) {
		r.since = saved.Root
	}
	r.Outcome.Added = true
	r.Outcome.Number = saved.Root.Number
	r.Outcome.LeftOut = saved.LeftOut
	r.Outcome.Verified, r.Outcome.Whole = false, false
	if len(saved.Foreign) > 0 && !r.Task.AllowForeign {
		r.Outcome.Doubt = fmt.Sprintf("the backups of another file system stay (%d in all). If that is intended, repeat "+
			"dfs backup job add with --allow-foreign. Otherwise see dfs restore --help, and %s",
			len(saved.Foreign), r.Repo.Command("backup ls"))
	}
	return nil
}

// verify returns this cluster's newest backup. takeTurn says whether a fraction of the old packs is due.
// The damage of older backups is reported only once, because no run can repair them.
func (r *Run) verify(ctx context.Context, takeTurn bool) (repo.Backup, error) {
	options := verify.Options{NoPacks: r.Task.ReadBack == backupjob.ReadBackNone, Since: r.since, Reporter: r.Reporter}
	if takeTurn && r.Task.ReadBack == backupjob.ReadBackAll {
		options.Fraction = min(1, float64(r.Task.Every())/float64(verifyCycle))
		options.BytesMin = verifyBytesMin
	}
	checked, err := verify.Run(ctx, r.Repo, options)
	if archivedOrCapped := errors.Is(err, errors.KindNotSupported) || errors.Is(err, errors.KindQuota); archivedOrCapped {
		err = fmt.Errorf("%w. To read less, repeat dfs backup job add with --read-back new or --read-back none", err)
	}
	if err != nil {
		return repo.Backup{}, fmt.Errorf("verifying the new backup: %w", err)
	}
	newest, damaged := repo.Backup{Err: r.Repo.NoBackups()}, 0
	for _, b := range checked.Backups {
		if unreadable := b.Header.Cluster == ""; unreadable || b.Header.Cluster == r.Cluster.ID {
			newest = b
		}
		if b.Err != nil {
			damaged++
		}
	}
	r.checked = checked
	o := &r.Outcome
	o.Verified = true
	o.Whole = newest.Err == nil && !newest.Incomplete
	switch {
	case newest.Err != nil:
		o.Damage = fmt.Sprintf("%d of %d backups are damaged, including the newest", damaged, len(checked.Backups))
	case len(checked.Found) > 0 || o.Damage != "":
		o.Damage = fmt.Sprintf("%d of %d backups have lost data, and the newest is whole; damaged or missing objects: %d",
			damaged, len(checked.Backups), len(checked.Damaged))
	}
	return newest, nil
}

func (r *Run) finish(ctx context.Context, newest repo.Backup) error {
	if newest.Err != nil {
		return nil // the outcome has the damage
	}
	if !r.checked.Partial {
		if _, err := r.prune(ctx); err != nil {
			return fmt.Errorf("pruning after the backup: %w", err)
		}
		r.audit = audit{job: r.Task.ID, taken: newest.Name.Time(), size: r.checked.Size}
	}
	if newest.Incomplete {
		return repo.ErrIncomplete(newest.Name)
	}
	return nil
}

func (r *Run) prune(ctx context.Context) (prune.Result, error) {
	if r.Task.Keep == (backupjob.Retention{}) {
		return prune.Result{}, nil
	}
	if rival := rivalOf(r.Task, r.Repo); rival != "" {
		r.Outcome.Doubt = fmt.Sprintf("job %s uses the same repository, so all backups stay. "+
			"Remove one of the two, as with dfs backup job rm %[1]s", rival)
		return prune.Result{}, nil
	}
	result, err := prune.Run(ctx, r.Repo, prune.Options{Keep: prune.Retention(r.Task.Keep), Series: r.Cluster.ID,
		NoReadBack: r.Task.ReadBack == backupjob.ReadBackNone, Reporter: r.Reporter})
	r.Outcome.Doubt = cmp.Or(result.Doubt, r.Outcome.Doubt)
	return result, err
}
