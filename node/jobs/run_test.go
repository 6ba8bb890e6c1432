package jobs

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/client/backupjob"
	"dfs/internal/wire/jobpb"
	"dfs/tests/support/expect"
)

var nightly = backupjob.Settings{Name: "nightly", Target: "/backup", EverySeconds: 24 * 3600, At: "03:00"}

func TestRetryDoesNotReplaceTheNextBackup(t *testing.T) {
	night := time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	next := night.AddDate(0, 0, 1)
	j := backupjob.Job{Settings: nightly, Due: night, Attempted: night.Add(time.Minute)}
	Outcome{Added: true}.apply(&j, night, true)
	j.Attempted = next.Add(time.Minute)
	Outcome{Verified: true, Whole: true}.apply(&j, next.Add(-time.Minute), false)
	if !j.LastGood.Equal(night) || !j.Due.Equal(next) {
		t.Errorf("the last good backup is of %v, and the next is due at %v", j.LastGood, j.Due)
	}
}

func TestNewSettingsVerifyNothing(t *testing.T) {
	now := time.Now()
	unverified := backupjob.Job{Settings: nightly, LastGood: now, Due: now.Add(time.Hour)}
	unverified.ReadBack = backupjob.ReadBackNone
	j, _, err := New(Options{}).successor([]backupjob.Job{unverified}, nightly)
	if err != nil || j.State(now) != "waiting" {
		t.Errorf("the state is %s: %v", j.State(now), err)
	}
}

// recorder is a leader that only keeps the last record.
type recorder struct {
	jobpb.BackupJobsClient
	recorded backupjob.Job
}

func (c *recorder) Record(_ context.Context, in *jobpb.RecordRequest, _ ...grpc.CallOption) (*jobpb.Done, error) {
	c.recorded = expect.Value(backupjob.Decode(in.Job.Document))
	return &jobpb.Done{}, nil
}

type emptyWorker struct{ Worker }

func (emptyWorker) Run(context.Context, Task) (Outcome, error) {
	return Outcome{Empty: true}, errors.New("there is nothing to back up")
}

func TestAnEmptyClusterIsAFailureOnlyAfterABackup(t *testing.T) {
	r, _ := saved(t)
	leader := new(recorder)
	r.Worker = emptyWorker{}
	r.Log = slog.New(slog.DiscardHandler)
	r.AtLeader = func(ctx context.Context, call func(context.Context, jobpb.BackupJobsClient) error) error {
		return call(ctx, leader)
	}
	for want, lastGood := range map[string]time.Time{"waiting": {}, "failed": time.Now()} {
		reply := backupjob.Job{Settings: nightly, ID: "id", Due: time.Now().Add(-2 * time.Hour), LastGood: lastGood}
		expect.NoError(t, r.execute(t.Context(), Task{Job: reply}, &reply))
		expect.Contains(t, reply.Error, "nothing to back up")
		j, ended := leader.recorded, leader.recorded.Attempted
		if got := j.State(ended); got != want {
			t.Errorf("the state is %s, want %s", got, want)
		}
		if j.ShouldRun(ended) || !j.ShouldRun(ended.Add(time.Hour)) {
			t.Errorf("the next run does not come after a pause of up to an hour: %+v", j)
		}
	}
}

// A box that has adopted its backup finds the job there, long overdue, and without its credentials.
func TestRenewedJobForgetsItsLostCredentials(t *testing.T) {
	for _, due := range []time.Duration{-72 * time.Hour, time.Hour} {
		lost := backupjob.Job{Settings: nightly, Due: time.Now().Add(due), Setbacks: 3, Error: "a " + backupjob.LostCredentials}
		j, _, err := New(Options{}).successor([]backupjob.Job{lost}, nightly)
		expect.NoError(t, err)
		now := time.Now()
		if j.Error != "" || !j.ShouldRun(now) {
			t.Errorf("due in %v: the job has the error %q; it starts at once: %v", due, j.Error, j.ShouldRun(now))
		}
		j.Running, j.Attempted, j.Setbacks = true, now, j.Setbacks+1 // as in execute
		if got := j.State(now); got != "running" {
			t.Errorf("due in %v: the state during the run is %s", due, got)
		}
	}
}

func TestRenewedJobKeepsAnotherFailure(t *testing.T) {
	failed := backupjob.Job{Settings: nightly, Setbacks: 1, Error: "the target is full"}
	if j, _, err := New(Options{}).successor([]backupjob.Job{failed}, nightly); err != nil || j.Error != failed.Error {
		t.Errorf("the job has the error %q: %v", j.Error, err)
	}
}
