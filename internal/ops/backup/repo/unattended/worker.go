// Package unattended does the work of a backup job, inside the job's node.
package unattended

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/internal/node/jobs"
	"dfs/internal/ops/backup"
	"dfs/internal/ops/backup/flow"
	"dfs/internal/ops/backup/repo"
	"dfs/internal/ops/backup/repo/prune"
	"dfs/internal/ops/backup/repo/save"
	"dfs/internal/ops/backup/repo/verify"
	"dfs/internal/ops/backup/target"
)

const (
	verifyCycle = 30 * 24 * time.Hour // a job's runs read the whole repository back once in this time
	// verifyBytesMin lets each run read all of a small repository.
	verifyBytesMin = 64 << 20
	tryPatience    = 15 * time.Second
)

// Worker implements jobs.Worker. Its credentials are target.Credentials as JSON.
type Worker struct {
	Connect backup.Connector
	Log     *slog.Logger
}

var _ jobs.Worker = Worker{}

func open(ctx context.Context, j backupjob.Job, credentials []byte, patience time.Duration,
) (*repo.Repository, jobs.Outcome, error) {
	a, err := target.Parse(j.Target)
	if err != nil {
		return nil, jobs.Outcome{}, err
	}
	options := target.Options{BytesPerSecond: j.BytesPerSecond, Patience: patience}
	if json.Unmarshal(credentials, &options.Credentials) != nil {
		return nil, jobs.Outcome{}, errors.New(errors.KindInvalid, "the credentials are malformed")
	}
	r, err := repo.Dial(ctx, a, options)
	if errors.Is(err, errors.KindAccess) {
		hint := "a job uses the keys that dfs backup job add finds, and no SSH agent"
		if !a.Remote() {
			hint = "the node's user must reach and own the directory, which dfs backup job add arranges for each disk"
		}
		err = fmt.Errorf("%w (%s)", err, hint)
	}
	if err != nil {
		return nil, jobs.Outcome{}, err
	}
	digest := fmt.Sprintf("%x", r.Recipients.Digest())
	if len(j.Repositories) > 0 && digest != j.Recipients {
		r.Target.Close()
		return nil, jobs.Outcome{}, errors.New(errors.KindForeign, "%s has other recipients than when the job was "+
			"added; if that is intended, run dfs backup job rm %s, and add the job again", a, j.Name)
	}
	return r, jobs.Outcome{Repository: r.ID, Recipients: digest}, nil
}

// Try implements jobs.Worker.
func (Worker) Try(ctx context.Context, j backupjob.Job, credentials []byte) (jobs.Outcome, error) {
	r, outcome, err := open(ctx, j, credentials, tryPatience)
	if err != nil {
		return outcome, err
	}
	defer r.Target.Close()
	lock, err := r.Lock(ctx, repo.ForPrune) // a full target must accept a job that keeps less
	if err == nil {
		lock.Unlock()
	} else if !errors.Is(err, errors.KindBusy) { // a rival is found only after a successful write
		return outcome, err
	}
	return outcome, nil
}

// Run implements jobs.Worker.
func (w Worker) Run(ctx context.Context, j backupjob.Job, credentials []byte) (jobs.Outcome, error) {
	r, outcome, err := open(ctx, j, credentials, 0)
	if err != nil {
		return outcome, err
	}
	defer r.Target.Close()
	cluster, disconnect, err := w.Connect(ctx)
	if err != nil {
		return outcome, err
	}
	defer disconnect()
	report := flow.Reporter{Notice: func(text string) { w.Log.Info("backup job", "job", j.Name, "notice", text) }}
	pruning := prune.Options{Keep: prune.Retention(j.Keep), Reporter: report}
	prunes := j.Keep != backupjob.Retention{}
	if _, err = save.Run(ctx, cluster, r, save.Options{Reporter: report}); prunes && repo.MayBeFull(err) {
		if pruned, failure := prune.Run(ctx, r, pruning); failure != nil {
			report.Noticef("cannot make room: %v", failure)
		} else if len(pruned.Removed) > 0 {
			_, err = save.Run(ctx, cluster, r, save.Options{Reporter: report})
		}
	}
	if err != nil {
		return outcome, err
	}
	checked, err := verify.Run(ctx, r, verify.Options{
		Share: min(1, float64(j.Every())/float64(verifyCycle)), BytesMin: verifyBytesMin, Reporter: report})
	if err != nil {
		return outcome, fmt.Errorf("verifying the new backup: %w", err)
	}
	if judge(checked, &outcome); prunes && outcome.Whole {
		if _, err := prune.Run(ctx, r, pruning); err != nil {
			return outcome, fmt.Errorf("pruning after the backup: %w", err)
		}
	}
	return outcome, nil
}

// judge reports the damage of older backups only once, because no run can repair them.
func judge(checked verify.Result, o *jobs.Outcome) {
	damaged := 0
	for _, b := range checked.Backups {
		if o.Whole = b.Err == nil; !o.Whole {
			damaged++
		}
	}
	switch o.Verified = true; {
	case !o.Whole:
		o.Damage = fmt.Sprintf("%d of %d backups are damaged, including the newest", damaged, len(checked.Backups))
	case len(checked.Found) > 0:
		o.Damage = fmt.Sprintf("%d of %d backups have lost data, and the newest is whole; damaged or missing objects: %d",
			damaged, len(checked.Backups), len(checked.Damaged))
	}
}
