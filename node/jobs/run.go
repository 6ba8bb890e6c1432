package jobs

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
)

const (
	repositoriesMax = 16
	// emptyPause is the longest time until a job looks again at a cluster without a file system.
	emptyPause = time.Hour
)

// run is a run in progress.
type run struct {
	id     string
	cancel func()
	done   chan struct{} // closed once the rest is set
	job    backupjob.Job
	err    error // why job has no result
}

// start needs r.mu.
func (r *Runner) start(t Task) *run {
	j := t.Job
	ctx, cancel := context.WithCancel(r.life)
	active := &run{id: j.ID, cancel: cancel, done: make(chan struct{}), job: j}
	r.runs[j.Name] = active
	r.wg.Go(func() {
		defer cancel()
		if active.err = r.execute(ctx, t, &active.job); active.err != nil {
			r.Log.Warn("a backup job has ended without a result", "job", j.Name, "error", active.err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.runs, j.Name)
		close(active.done)
	})
	return active
}

// execute records the start and the result of a run in j, and in the catalog.
func (r *Runner) execute(ctx context.Context, t Task, j *backupjob.Job) error {
	began := time.Now()
	j.Running, j.Attempted, j.Setbacks = true, began, j.Setbacks+1
	if err := r.record(ctx, *j, j.ID); err != nil {
		return err
	}
	var outcome Outcome
	credentials, err := r.loadCredentials(j.ID)
	if err == nil {
		t.Credentials = credentials
		outcome, err = r.Worker.Run(ctx, t)
	}
	if ctx.Err() != nil {
		return errors.New(errors.KindIO, "the run was interrupted: the job was changed or removed, or its node stops")
	}
	j.Running, j.Attempted, j.Error = false, time.Now(), ""
	j.TargetFull = errors.Is(err, errors.KindNoSpace)
	outcome.apply(j, began, err != nil)
	r.noteDrive(j, outcome)
	switch {
	case outcome.Empty && j.LastGood.IsZero():
		return r.postpone(ctx, j, err)
	case err != nil:
		j.Error = fmt.Sprintf("%.1000s", escape.FirstLine(err.Error()))
		r.Log.Warn("a backup job has failed", "job", j.Name, "error", err)
	case j.Damage != "":
		r.Log.Warn("a backup job has found damage", "job", j.Name, "damage", j.Damage)
	default:
		j.Setbacks = 0
		r.Log.Info("a backup job has finished", "job", j.Name, "took", time.Since(began).Round(time.Second))
	}
	return r.record(ctx, *j, j.ID)
}

// noteDrive looks only at a target that was opened, because an unmounted disk's path lies on the system disk.
func (r *Runner) noteDrive(j *backupjob.Job, o Outcome) {
	if o.Repository != "" && path.IsAbs(j.Target) {
		j.SharesDriveWith = r.DriveSharer(j.Target)
	}
}

// postpone ends a run on a cluster that nobody has used yet. The catalog records no failure. Only j gets the cause,
// because a user who waits for this run must learn that it has made no backup.
func (r *Runner) postpone(ctx context.Context, j *backupjob.Job, cause error) error {
	j.Setbacks = 0
	j.Due = j.NextDue(j.Attempted)
	if latest := j.Attempted.Add(emptyPause); j.Due.After(latest) {
		j.Due = latest
	}
	r.Log.Info("a backup job waits for the cluster's first mount", "job", j.Name)
	err := r.record(ctx, *j, j.ID)
	j.Error = escape.FirstLine(cause.Error())
	return err
}

// apply notes what a run has achieved.
func (o Outcome) apply(j *backupjob.Job, began time.Time, failed bool) {
	o.identify(j)
	if o.Added {
		j.Unsettled = backupjob.Unsettled{Began: began, Number: o.Number}
		j.LeftOut = o.LeftOut
		j.LeaveOutChanged = false
	}
	if o.Added || o.Doubt != "" {
		j.Doubt = o.Doubt
	}
	if o.Verified {
		j.Damage = o.Damage
		j.Unsettled.Verified = true
	}
	if o.Whole {
		j.LastGood = j.Unsettled.Began
		covered := j.Attempted
		if !o.Added { // a backup that fell due during a retry is still to be made
			covered = j.LastGood.In(began.Location())
		}
		j.Due = j.NextDue(covered)
	}
	needsRepair := o.Verified && o.Damage != "" // which only a further backup does
	if !failed || needsRepair {
		j.Unsettled = backupjob.Unsettled{}
	}
}

// identify notes the repository in the job.
func (o Outcome) identify(j *backupjob.Job) {
	if o.Repository != "" {
		if slices.Index(j.Repositories, o.Repository) != 0 {
			j.Unsettled = backupjob.Unsettled{} // is on another disk
		}
		others := slices.DeleteFunc(slices.Clone(j.Repositories), func(id string) bool { return id == o.Repository })
		j.Repositories = append([]string{o.Repository}, others[:min(len(others), repositoriesMax-1)]...)
		j.Recipients = o.Recipients
		j.Place = o.Place
	}
}
