package jobs

import (
	"cmp"
	"context"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/jobpb"
)

const (
	jobsMax    = 16
	leaderWait = 30 * time.Second
)

// In returns the jobs of a state that this version can read.
func In(s *blockstore.State) (jobs []backupjob.Job) {
	for _, e := range s.CatalogList(backupjob.KeyPrefix) {
		if j, err := backupjob.Decode(e.Value); err == nil {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// Known returns the jobs as this node's replica has them.
func (r *Runner) Known() (jobs []backupjob.Job) {
	r.Replica.View(func(s *blockstore.State, _ uint64) { jobs = In(s) })
	return jobs
}

func (r *Runner) askLeader(ctx context.Context, call func(context.Context, jobpb.BackupJobsClient) error) error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	return r.AtLeader(ctx, call)
}

// fetch returns the current jobs.
func (r *Runner) fetch(ctx context.Context) ([]backupjob.Job, error) {
	var list *jobpb.ListResponse
	if err := r.askLeader(ctx, func(ctx context.Context, leader jobpb.BackupJobsClient) (err error) {
		list, err = leader.List(ctx, &jobpb.ListRequest{})
		return err
	}); err != nil {
		return nil, err
	}
	return backupjob.DecodeList(list)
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
func (s service) entries(ctx context.Context) ([]blockstore.CatalogEntry, error) {
	if err := s.r.Replica.ProveLeadership(ctx); err != nil {
		return nil, err
	}
	return s.localEntries()
}

func (s service) localEntries() (entries []blockstore.CatalogEntry, err error) {
	s.r.Replica.View(func(state *blockstore.State, _ uint64) {
		entries = state.CatalogList(backupjob.KeyPrefix)
		err = cmp.Or(state.Require(blockstore.FeatureCatalog), state.Require(blockstore.FeatureSnapshots))
	})
	return entries, err
}

// List implements jobpb.BackupJobsServer.
func (s service) List(ctx context.Context, in *jobpb.ListRequest) (*jobpb.ListResponse, error) {
	entries, err := s.localEntries()
	if !in.GetLocal() {
		entries, err = s.entries(ctx)
	}
	out := &jobpb.ListResponse{}
	for _, e := range entries {
		out.Jobs = append(out.Jobs, &jobpb.Job{Document: e.Value})
	}
	return out, err
}

// Record implements jobpb.BackupJobsServer.
func (s service) Record(ctx context.Context, in *jobpb.RecordRequest) (*jobpb.Done, error) {
	document := in.GetJob().GetDocument()
	j, invalid := backupjob.Decode(document)
	entries, err := s.entries(ctx)
	op := blockstore.CatalogOp{Action: blockstore.CatalogPut, Key: backupjob.KeyPrefix + j.Name, Value: document}
	var old backupjob.Job
	for _, e := range entries {
		if e.Key == op.Key && err == nil {
			op.IfVersion = e.Version
			old, err = backupjob.Decode(e.Value)
		}
	}
	switch {
	case invalid != nil || err != nil:
		return nil, cmp.Or(invalid, err)
	case old.ID != j.ID && old.ID != in.GetReplaces():
		return nil, errors.New(errors.KindStale, "job %s was changed or removed meanwhile: see dfs backup job ls", j.Name)
	case old.ID == "" && len(entries) >= jobsMax:
		return nil, errors.New(errors.KindInvalid, "there are %d jobs already: see dfs backup job ls", jobsMax)
	}
	return s.propose(ctx, op)
}

// Remove implements jobpb.BackupJobsServer.
func (s service) Remove(ctx context.Context, in *jobpb.NameRequest) (*jobpb.Done, error) {
	return s.propose(ctx, blockstore.CatalogOp{
		Action: blockstore.CatalogDelete, Key: backupjob.KeyPrefix + in.GetName(), IfVersion: blockstore.AnyVersion})
}

func (s service) propose(ctx context.Context, op blockstore.CatalogOp) (*jobpb.Done, error) {
	result, err := s.r.Replica.Propose(ctx, blockstore.CatalogCommand(op))
	return &jobpb.Done{}, cmp.Or(err, result.Err)
}
