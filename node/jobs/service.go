package jobs

import (
	"cmp"
	"context"
	"crypto/rand"
	"path"
	"slices"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/jobpb"
)

type service struct {
	jobpb.UnimplementedBackupJobsServer
	r *Runner
}

// Register adds the service to a gRPC server that was made with cluster.ServerOptions.
func (r *Runner) Register(to grpc.ServiceRegistrar) {
	jobpb.RegisterBackupJobsServer(to, service{r: r})
}

// Add implements jobpb.BackupJobsServer.
func (s service) Add(ctx context.Context, in *jobpb.AddRequest) (*jobpb.Job, error) {
	wanted, err := backupjob.Decode(in.GetJob().GetDocument())
	switch {
	case err != nil:
		return nil, err
	case s.r.Worker == nil:
		return nil, errors.New(errors.KindInvalid, "node %s runs no backup jobs", s.r.Node)
	case len(in.GetCredentials()) > credentialsBytesMax:
		return nil, errors.New(errors.KindInvalid, "the credentials are over %d bytes", credentialsBytesMax)
	}
	all, err := s.r.fetch(ctx)
	if err != nil {
		return nil, err
	}
	j, replaces, err := s.r.successor(all, wanted.Settings)
	if err != nil {
		return nil, err
	}
	trial := newTask(j, all)
	trial.Credentials = in.GetCredentials()
	outcome, err := s.r.Worker.Try(ctx, trial)
	if err != nil { // the target's own kind of error would be taken for the node's
		return nil, errors.New(errors.KindIO, "node %s cannot use the target, so nothing was changed: %v", s.r.Node, err)
	}
	outcome.identify(&j)
	if isNew := replaces == ""; isNew && backupjob.IsUnencrypted(j) && !j.NoEncryption && s.r.IsEncrypted() {
		return nil, errors.New(errors.KindInvalid, "the cluster is encrypted, but anybody could read the backups in %s: "+
			"create a repository with dfs backup init --recipient KEY, or add --no-encryption", j.Target)
	}
	s.r.noteDrive(&j, outcome)
	s.r.mu.Lock()
	defer s.r.mu.Unlock()
	if err := s.r.saveCredentials(j.ID, in.GetCredentials()); err != nil {
		return nil, err
	}
	if err := s.r.record(ctx, j, replaces); err != nil {
		return nil, err
	}
	return j.Encode()
}

// successor returns a job of this node. It has the results of the job that it replaces, if there is one.
func (r *Runner) successor(jobs []backupjob.Job, s backupjob.Settings) (j backupjob.Job, replaces string, _ error) {
	for _, other := range jobs {
		// The worker also compares the repositories' ids.
		sameTarget := path.Clean(other.Target) == path.Clean(s.Target)
		if other.Name == s.Name && sameTarget {
			j = other
		} else if other.Name == s.Name || sameTarget && (other.Node == r.Node || !path.IsAbs(s.Target)) {
			return j, "", errors.New(errors.KindExist,
				"job %s backs up to %s already; to replace it, first run dfs backup job rm %[1]s", other.Name, other.Target)
		}
	}
	if j.EverySeconds != s.EverySeconds || j.At != s.At {
		j.Due = s.FirstDue(time.Now())
	}
	if j.ReadBack == backupjob.ReadBackNone && s.ReadBack != backupjob.ReadBackNone {
		j.LastGood = time.Time{} // that backup was not read back
	}
	if j.HasLostCredentials() { // they are back, so the next run is no retry, and starts at once
		j.Error = ""
		j.Setbacks = 0
		j.Due = time.Now()
	}
	if !slices.Equal(j.LeaveOut, s.LeaveOut) {
		// The totals stay, because those files have no backup before the next run.
		j.LeaveOutChanged = j.LeftOut.Files > 0 || !j.LastGood.IsZero()
		isUnlisted := func(p string) bool { return !slices.Contains(s.LeaveOut, p) }
		j.LeftOut.Missing = slices.DeleteFunc(slices.Clone(j.LeftOut.Missing), isUnlisted)
		j.TargetFull = false // the new list may fit, so no further folder is suggested
	}
	replaces = j.ID
	j.Settings, j.ID, j.Node, j.Running, j.Attempted = s, rand.Text(), r.Node, false, time.Time{}
	j.Guarded = true
	j.Doubt = ""
	j.Unsettled = backupjob.Unsettled{}
	return j, replaces, nil
}

// Run implements jobpb.BackupJobsServer. A run in progress has an older snapshot, so another one follows it.
func (s service) Run(ctx context.Context, in *jobpb.NameRequest) (*jobpb.Job, error) {
	for waited := false; ; waited = true {
		active, started, err := s.r.startNamed(ctx, in.GetName())
		if err != nil {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-active.done:
		}
		if started || waited {
			m, err := active.job.Encode()
			return m, cmp.Or(active.err, err)
		}
	}
}

func (r *Runner) startNamed(ctx context.Context, name string) (_ *run, started bool, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	jobs, err := r.fetch(ctx)
	switch j, missing := backupjob.Find(jobs, name); {
	case err != nil || missing != nil:
		return nil, false, cmp.Or(err, missing)
	case j.Node != r.Node || r.Worker == nil || r.runs == nil:
		return nil, false, errors.New(errors.KindUnavailable, "node %s does not run job %s now", r.Node, name)
	case r.runs[name] != nil:
		return r.runs[name], false, nil
	default:
		t := newTask(j, jobs)
		t.Requested = true
		return r.start(t), true, nil
	}
}
