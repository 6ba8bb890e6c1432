package jobs

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"dfs/blockstore"
	"dfs/internal/auth/access"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/leaveout"
	"dfs/internal/wire/jobpb"
	"dfs/node/catalog"
	"dfs/tests/support/expect"
)

// jobWithList has made a backup, for which /secret2 was missing.
func jobWithList() backupjob.Job {
	j := backupjob.Job{Settings: nightly, ID: "id", LastGood: time.Now()}
	j.LeaveOut = []string{"/secret1", "/secret2"}
	j.LeftOut = leaveout.Result{Files: 3, Bytes: 1 << 30, Missing: []string{"/secret2"}}
	return j
}

func TestOnlyAdminsAndNodesGetThePaths(t *testing.T) {
	replica, job := soloReplica{blockstore.NewState()}, jobWithList()
	features := blockstore.FeatureCatalog | blockstore.FeatureSnapshots
	replica.state.Apply(1, blockstore.Command{Kind: blockstore.CmdActivateFeatures, Value: uint64(features)})
	expect.NoError(t, catalog.Commit(t.Context(), replica, jobKind.PutOp(job.Name, expect.Value(jobKind.Encode(job)), 0)))
	leader := service{r: New(Options{Replica: replica})}
	for role, want := range map[pki.Role]int{pki.RoleAdmin: 3, pki.RoleNode: 3, pki.RoleMonitor: 0, pki.RoleMount: 0,
		pki.RoleStorage: 0} {
		for _, local := range []bool{false, true} {
			list := expect.Value(leader.List(access.WithCaller(t.Context(), pki.Peer{Role: role}), &jobpb.ListRequest{Local: local}))
			document := list.Jobs[0].Document
			totals := expect.Value(backupjob.Decode(document)).LeftOut.Totals
			if strings.Count(string(document), "secret") != want || totals != job.LeftOut.Totals {
				t.Errorf("the role %s gets %s", role, document)
			}
		}
	}
}

func TestTotalsDescribeTheLastBackup(t *testing.T) {
	old, r := jobWithList(), New(Options{})
	old.TargetFull = true
	if j, _, err := r.successor([]backupjob.Job{old}, old.Settings); err != nil || j.LeaveOutChanged || len(j.LeftOut.Missing) != 1 {
		t.Errorf("with the same list: %+v, %v", j, err)
	}
	j, _, err := r.successor([]backupjob.Job{old}, nightly)
	expect.NoError(t, err)
	Outcome{}.apply(&j, time.Now(), true)
	if !j.LeaveOutChanged || j.LeftOut.Totals != old.LeftOut.Totals || len(j.LeftOut.Missing) > 0 || j.TargetFull {
		t.Errorf("with an empty list, after a run without a backup: %+v", j)
	}
	Outcome{Added: true}.apply(&j, time.Now(), false)
	if j.LeaveOutChanged || j.LeftOut.Files > 0 {
		t.Errorf("after the next backup: %+v", j)
	}
	if j, _, err := r.successor(nil, old.Settings); err != nil || j.LeaveOutChanged || !slices.Equal(j.LeaveOut, old.LeaveOut) {
		t.Errorf("a new job: %+v, %v", j, err)
	}
}

type failingWorker struct {
	Worker
	err error
}

func (w failingWorker) Run(context.Context, Task) (Outcome, error) { return Outcome{}, w.err }

func TestAFullTargetIsRecordedUntilTheNextResult(t *testing.T) {
	r, _ := saved(t)
	leader, j := new(recorder), jobWithList()
	r.Log = slog.New(slog.DiscardHandler)
	r.AtLeader = func(ctx context.Context, call func(context.Context, jobpb.BackupJobsClient) error) error {
		return call(ctx, leader)
	}
	full := errors.Of(errors.KindNoSpace)
	for _, err := range []error{full, errors.Of(errors.KindIO), full, nil} {
		r.Worker = failingWorker{err: err}
		expect.NoError(t, r.execute(t.Context(), Task{Job: j}, &j))
		if leader.recorded.TargetFull != errors.Is(err, errors.KindNoSpace) {
			t.Errorf("after %v: %+v", err, leader.recorded)
		}
	}
}
