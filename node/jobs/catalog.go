package jobs

import (
	"cmp"
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/jobpb"
	"dfs/node/catalog"
)

const (
	jobsMax    = 16
	leaderWait = 30 * time.Second
)

var jobKind = catalog.Kind[backupjob.Job]{
	Prefix: backupjob.KeyPrefix, Magic: backupjob.Magic, Format: backupjob.Version, Validate: backupjob.Job.Validate,
	Remedy: "no job runs until you remove this one with dfs backup job rm",
}

// placeholder is listed for an unreadable job, so that any client can show the error and remove the job. It has no ID.
func placeholder(e catalog.Entry[backupjob.Job]) backupjob.Job {
	settings := backupjob.Settings{Name: e.ID, Target: "unknown", EverySeconds: 24 * 60 * 60}
	return backupjob.Job{Settings: settings, Node: "unknown", Error: e.Err.Error()}
}

func isPlaceholder(j backupjob.Job) bool { return j.ID == "" && j.Error != "" }

// In returns the jobs that a replica has, with a placeholder for each unreadable one.
func In(replica catalog.Viewer) (jobs []backupjob.Job) {
	for _, e := range jobKind.List(replica) {
		if e.Err != nil {
			e.Value = placeholder(e)
		}
		jobs = append(jobs, e.Value)
	}
	return jobs
}

// Known returns the jobs as this node's replica has them.
func (r *Runner) Known() []backupjob.Job { return In(r.Replica) }

func (r *Runner) askLeader(ctx context.Context, call func(context.Context, jobpb.BackupJobsClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return r.AtLeader(ctx, call)
}

// fetch returns the current jobs. It fails while one is unreadable, because any credentials and any repository may be
// that job's.
func (r *Runner) fetch(ctx context.Context) ([]backupjob.Job, error) {
	var list *jobpb.ListResponse
	if err := r.askLeader(ctx, func(ctx context.Context, leader jobpb.BackupJobsClient) (err error) {
		list, err = leader.List(ctx, &jobpb.ListRequest{})
		return err
	}); err != nil {
		return nil, err
	}
	jobs, err := backupjob.DecodeList(list)
	for _, j := range jobs {
		if isPlaceholder(j) {
			return nil, errors.New(errors.KindCorrupt, "%s", j.Error)
		}
	}
	return jobs, err
}

func (r *Runner) record(ctx context.Context, j backupjob.Job, replaces string) error {
	m, err := j.Encode()
	if err != nil {
		return err
	}
	return r.askLeader(ctx, func(ctx context.Context, leader jobpb.BackupJobsClient) error {
		_, err := leader.Record(ctx, &jobpb.RecordRequest{Job: m, Replaces: replaces})
		return err
	})
}

// entries returns the jobs as of a moment after the call began.
func (s service) entries(ctx context.Context) ([]catalog.Entry[backupjob.Job], error) {
	if err := s.r.Replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	return s.localEntries()
}

func (s service) localEntries() (_ []catalog.Entry[backupjob.Job], err error) {
	s.r.Replica.View(func(state *blockstore.State, _ uint64) {
		err = cmp.Or(state.Require(blockstore.FeatureCatalog), state.Require(blockstore.FeatureSnapshots))
	})
	return jobKind.List(s.r.Replica), err
}

// List implements jobpb.BackupJobsServer. A job is passed on as it is stored, with fields that this version lacks.
// Only admins and nodes get the folders that it leaves out.
func (s service) List(ctx context.Context, in *jobpb.ListRequest) (*jobpb.ListResponse, error) {
	entries, err := s.localEntries()
	if !in.GetLocal() {
		entries, err = s.entries(ctx)
	}
	if err != nil {
		return nil, err
	}
	caller, known := access.Caller(ctx)
	seesPaths := !known || caller.Role == pki.RoleAdmin || caller.Role == pki.RoleNode
	out := &jobpb.ListResponse{}
	for _, e := range entries {
		job := &jobpb.Job{Document: e.Stored}
		switch {
		case e.Err != nil:
			job, err = placeholder(e).Encode()
		case !seesPaths && len(e.Value.LeaveOut)+len(e.Value.LeftOut.Missing) > 0:
			e.Value.LeaveOut = nil
			e.Value.LeftOut.Missing = nil
			job, err = e.Value.Encode()
		}
		if err != nil {
			return nil, err
		}
		out.Jobs = append(out.Jobs, job)
	}
	return out, nil
}

// Record implements jobpb.BackupJobsServer.
func (s service) Record(ctx context.Context, in *jobpb.RecordRequest) (*jobpb.Done, error) {
	document := in.GetJob().GetDocument()
	j, err := jobKind.Decode(document)
	if err != nil {
		return nil, err
	}
	entries, err := s.entries(ctx)
	if err != nil {
		return nil, err
	}
	var old catalog.Entry[backupjob.Job]
	for _, e := range entries {
		if e.ID == j.Name {
			old = e
		}
	}
	switch {
	case old.Err != nil:
		return nil, old.Err
	case old.Value.ID != j.ID && old.Value.ID != in.GetReplaces():
		return nil, errors.New(errors.KindStale, "job %s was changed or removed meanwhile: see dfs backup job ls", j.Name)
	case old.Value.ID == "" && len(entries) >= jobsMax:
		return nil, errors.New(errors.KindInvalid, "there are %d jobs already: see dfs backup job ls", jobsMax)
	}
	return &jobpb.Done{}, catalog.Commit(ctx, s.r.Replica, jobKind.PutOp(j.Name, document, old.Version))
}

// Remove implements jobpb.BackupJobsServer.
func (s service) Remove(ctx context.Context, in *jobpb.NameRequest) (*jobpb.Done, error) {
	return &jobpb.Done{}, catalog.Commit(ctx, s.r.Replica, jobKind.DeleteOp(in.GetName()))
}
