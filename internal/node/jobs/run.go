package jobs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
)

const repositoriesMax = 16

// run is a run in progress.
type run struct {
	id     string
	cancel func()
	done   chan struct{} // closed once the rest is set
	job    backupjob.Job
	err    error // why job has no result
}

// start needs r.mu.
func (r *Runner) start(j backupjob.Job) *run {
	ctx, cancel := context.WithCancel(r.life)
	active := &run{id: j.ID, cancel: cancel, done: make(chan struct{}), job: j}
	r.runs[j.Name] = active
	r.wg.Go(func() {
		defer cancel()
		if active.err = r.execute(ctx, &active.job); active.err != nil {
			r.Log.Warn("a backup job has ended without a result", "job", j.Name, "error", active.err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.runs, j.Name)
		close(active.done)
	})
	return active
}

func (r *Runner) execute(ctx context.Context, j *backupjob.Job) error {
	began := time.Now()
	j.Running, j.Attempted, j.Setbacks = true, began, j.Setbacks+1
	if err := r.record(ctx, *j, j.ID); err != nil {
		return err
	}
	var outcome Outcome
	credentials, err := r.loadCredentials(j.ID)
	if err == nil {
		outcome, err = r.Worker.Run(ctx, *j, credentials)
	}
	if ctx.Err() != nil {
		return errors.New(errors.KindIO, "the run was interrupted: the job was changed or removed, or its node stops")
	}
	j.Running, j.Attempted, j.Error = false, time.Now(), ""
	if outcome.identify(j); outcome.Verified {
		j.Damage = outcome.Damage
	}
	if outcome.Whole {
		j.LastGood, j.Due = began, j.NextDue(j.Attempted)
	}
	switch {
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

// identify notes the repository in the job.
func (o Outcome) identify(j *backupjob.Job) {
	if o.Repository != "" {
		others := slices.DeleteFunc(slices.Clone(j.Repositories), func(id string) bool { return id == o.Repository })
		j.Repositories = append([]string{o.Repository}, others[:min(len(others), repositoriesMax-1)]...)
		j.Recipients = o.Recipients
	}
}
