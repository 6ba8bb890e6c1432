package jobs

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"dfs/blockstore"
	"dfs/internal/client/backupjob"
	"dfs/internal/wire/jobpb"
	"dfs/node/catalog"
	"dfs/tests/support/expect"
)

// soloReplica always leads.
type soloReplica struct{ state *blockstore.State }

func (r soloReplica) Propose(_ context.Context, cmd blockstore.Command) (blockstore.Result, error) {
	result, _ := r.state.Apply(r.state.Applied()+1, cmd)
	return result, nil
}

func (r soloReplica) ProveLeadership(context.Context) error  { return nil }
func (r soloReplica) View(f func(*blockstore.State, uint64)) { f(r.state, r.state.Applied()) }

// lister is a client that can only list.
type lister struct {
	jobpb.BackupJobsClient
	leader service
}

func (l lister) List(ctx context.Context, in *jobpb.ListRequest, _ ...grpc.CallOption) (*jobpb.ListResponse, error) {
	return l.leader.List(ctx, in)
}

func TestAnUnreadableJobKeepsItsEntryAndItsCredentials(t *testing.T) {
	ctx, replica := t.Context(), soloReplica{blockstore.NewState()}
	features := blockstore.FeatureCatalog | blockstore.FeatureSnapshots
	replica.state.Apply(1, blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(features)})
	r, _ := saved(t)
	leader := service{r: r}
	r.Replica = replica
	r.Log = slog.New(slog.DiscardHandler)
	r.AtLeader = func(ctx context.Context, call func(context.Context, jobpb.BackupJobsClient) error) error {
		return call(ctx, lister{leader: leader})
	}
	job, other := backupjob.Job{Settings: nightly, ID: "id"}, backupjob.Job{Settings: nightly, ID: "other"}
	other.Name = "other"
	newer := jobKind
	newer.Format++
	expect.Value(0, catalog.Commit(ctx, replica,
		newer.PutOp(job.Name, expect.Value(newer.Encode(job)), 0),
		jobKind.PutOp(other.Name, expect.Value(jobKind.Encode(other)), 0)))

	listed := expect.Value(backupjob.DecodeList(expect.Value(leader.List(ctx, &jobpb.ListRequest{}))))
	if len(listed) != 2 || !strings.Contains(listed[0].Error, "dfs backup job rm") || listed[1].ID != other.ID {
		t.Errorf("the jobs are %+v", listed)
	}
	if _, err := leader.Record(ctx, &jobpb.RecordRequest{Job: expect.Value(job.Encode())}); err == nil {
		t.Error("a record has replaced the entry")
	}
	r.poll()
	if ids := r.credentialIDs(); !slices.Contains(ids, job.ID) {
		t.Error("the credentials are gone")
	}

	expect.Value(leader.Remove(ctx, &jobpb.NameRequest{Name: job.Name}))
	r.poll()
	if ids := r.credentialIDs(); len(ids) > 0 {
		t.Errorf("after the removal, the node has the credentials %q", ids)
	}
}

// A member that has got a new store finds its jobs in the catalog, but not their credentials.
func TestLostCredentialsAreReportedAtOnce(t *testing.T) {
	r, _ := saved(t)
	r.Node, r.Worker = "a", struct{ Worker }{}
	job := backupjob.Job{Settings: nightly, ID: "id", Node: "a", Due: time.Now().Add(time.Hour)}
	lost := job
	lost.ID = "lost"
	_, err := r.loadCredentials(lost.ID)
	reported := lost
	reported.Error, reported.Setbacks, reported.Attempted = err.Error(), 1, time.Now()
	for i, test := range []struct {
		jobs []backupjob.Job
		runs int
	}{{[]backupjob.Job{job}, 0}, {[]backupjob.Job{job, lost}, 1}, {[]backupjob.Job{job, reported}, 0}} {
		if got := len(r.plan(test.jobs)); got != test.runs {
			t.Errorf("case %d: %d runs start, want %d", i, got, test.runs)
		}
	}
}
