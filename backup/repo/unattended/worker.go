// Package unattended does the work of a backup job, inside the job's node.
package unattended

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"dfs/backup"
	"dfs/backup/online"
	"dfs/backup/repo"
	"dfs/backup/repo/save"
	"dfs/backup/target"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/flow"
	"dfs/node"
	"dfs/node/jobs"
)

const tryPatience = 15 * time.Second

// Worker implements jobs.Worker. Its credentials are target.Credentials as JSON.
type Worker struct {
	connect backup.Connector
	log     *slog.Logger
	audits  *Audits
}

var _ jobs.Worker = Worker{}

// NewWorker returns the worker of the node that opt describes. It connects to that node for each run.
func NewWorker(opt node.Options) Worker {
	return Worker{connect: online.Connector(online.OwnTarget(opt)), log: opt.Logger, audits: &Audits{}}
}

func open(ctx context.Context, j jobs.Task, patience time.Duration) (*repo.Repository, jobs.Outcome, error) {
	a, err := target.Parse(j.Target)
	if err != nil {
		return nil, jobs.Outcome{}, err
	}
	options := target.Options{BytesPerSecond: j.BytesPerSecond, Patience: patience}
	if json.Unmarshal(j.Credentials, &options.Credentials) != nil {
		return nil, jobs.Outcome{}, errors.New(errors.KindInvalid, "the credentials are malformed")
	}
	r, err := repo.Dial(ctx, a, options)
	if errors.Is(err, errors.KindAccess) {
		hint := "a job uses the keys that dfs backup job add finds, and no SSH agent"
		if !a.Remote() {
			hint = cmp.Or(advice.ForClosedParent(a.Path),
				"the node's user must reach and own the directory, which dfs backup job add arranges for each disk")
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
	isNew := j.Guarded && !slices.Contains(j.Repositories, r.ID)
	if rival := rivalOf(j, r); rival != "" && isNew {
		r.Target.Close()
		return nil, jobs.Outcome{}, errors.New(errors.KindExist, "job %s backs up to this repository (id %s) already; "+
			"to replace it, first run dfs backup job rm %[1]s", rival, r.ID)
	}
	return r, jobs.Outcome{Repository: r.ID, Recipients: digest, Place: target.Locate(ctx, a, options.Credentials)}, nil
}

// rivalOf returns the name of another job with the same repository, or "". Each would prune the other's backups.
func rivalOf(t jobs.Task, r *repo.Repository) string {
	for _, other := range t.Others {
		if slices.Contains(other.Repositories, r.ID) {
			return other.Name
		}
	}
	return ""
}

// Try implements jobs.Worker.
func (w Worker) Try(ctx context.Context, t jobs.Task) (jobs.Outcome, error) {
	r, outcome, err := open(ctx, t, tryPatience)
	if err != nil {
		return outcome, err
	}
	defer r.Target.Close()
	if !t.AllowForeign {
		if err := w.admit(ctx, r); err != nil {
			return outcome, err
		}
	}
	switch lock, err := r.Lock(ctx, repo.ForPrune); {
	case err == nil:
		lock.Unlock()
	case errors.Is(err, errors.KindBusy): // a rival is found only after a successful write
	case errors.Is(err, errors.KindNoSpace): // a full target must accept a job that keeps less
	default:
		return outcome, err
	}
	return outcome, nil
}

func (w Worker) admit(ctx context.Context, r *repo.Repository) error {
	cluster, disconnect, err := w.connect(ctx)
	if err != nil {
		return err
	}
	defer disconnect()
	return save.Admit(ctx, cluster, r)
}

// Run implements jobs.Worker.
func (w Worker) Run(ctx context.Context, t jobs.Task) (jobs.Outcome, error) {
	r, outcome, err := open(ctx, t, 0)
	if err != nil {
		return outcome, err
	}
	defer r.Target.Close()
	cluster, disconnect, err := w.connect(ctx)
	if err != nil {
		return outcome, err
	}
	defer disconnect()
	report := flow.Reporter{Notice: func(text string) { w.log.Info("backup job", "job", t.Name, "notice", text) }}
	run := Run{Task: t, Cluster: cluster, Repo: r, Reporter: report, Audits: w.audits, Outcome: outcome}
	err = run.Do(ctx)
	return run.Outcome, err
}
