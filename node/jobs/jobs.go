// Package jobs runs a node's backup jobs, and keeps all jobs in the catalog while the node leads.
//
// The catalog has each job's settings and result. Only the job's node has the credentials, in a file that it writes
// before the entry and removes after it. The node's replica may lag, so it only hints at work: the node asks the leader
// before it starts or stops a run, or removes credentials.
//
// A run is recorded as a setback before it starts. So a run that takes its node down is retried only after a pause.
package jobs

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"dfs/blockstore"
	"dfs/internal/base/retry"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/leaveout"
	"dfs/internal/wire/jobpb"
)

// pollInterval is the time between two looks at the clock. A timer would miss a suspend or a step of the clock.
const pollInterval = time.Second

// Replica is the part of raftstore.Node that a Runner uses.
type Replica interface {
	Propose(ctx context.Context, cmd blockstore.Command) (blockstore.Result, error)
	ProveLeadership(ctx context.Context) error
	View(f func(s *blockstore.State, applied uint64))
}

// Outcome is what a Worker has learned, also after an error.
type Outcome struct {
	Repository, Recipients string // the id and the digest; empty if the repository was not accepted
	Place                  backupjob.Place
	Verified               bool // the next two fields are known
	Whole                  bool // the new backup can be restored
	Damage                 string
	Added                  bool            // the run has stored a backup
	Number                 uint32          // of that backup
	LeftOut                leaveout.Result // by that backup
	Doubt                  string          // as in the job
	Empty                  bool            // the run's error says only that the cluster has no file system
}

// Task is a job as a Worker gets it.
type Task struct {
	backupjob.Job
	Credentials []byte
	Others      []backupjob.Job // the cluster's other jobs
	Requested   bool            // by a user, who wants a backup of the present state
}

func newTask(j backupjob.Job, all []backupjob.Job) Task {
	others := slices.DeleteFunc(slices.Clone(all), func(other backupjob.Job) bool { return other.Name == j.Name })
	return Task{Job: j, Others: others}
}

// Worker does the work on a target. It is safe for concurrent use, and its errors hold no secret.
type Worker interface {
	// Try checks that the target has a repository that the job can and may write.
	Try(ctx context.Context, t Task) (Outcome, error)
	// Run backs up and verifies, and prunes if that is due.
	Run(ctx context.Context, t Task) (Outcome, error)
}

// Options says what a Runner works with.
type Options struct {
	Node    string
	Dir     string // for the credentials
	Replica Replica
	// AtLeader makes a call at the leader, and repeats it through elections until ctx ends.
	AtLeader func(ctx context.Context, call func(context.Context, jobpb.BackupJobsClient) error) error
	Worker   Worker // nil: this node takes no jobs
	// DriveSharer returns backupjob.Job.SharesDriveWith for a directory.
	DriveSharer func(dir string) string
	IsEncrypted func() bool // of the cluster
	Log         *slog.Logger
}

// Runner is one member's part.
type Runner struct {
	Options
	life context.Context // of all runs
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu   sync.Mutex      // held from asking the leader until the reply is acted on
	runs map[string]*run // by the job's name
}

// New returns a Runner that starts no scheduled run before Run.
func New(opt Options) *Runner {
	r := &Runner{Options: opt, runs: map[string]*run{}}
	r.life, r.stop = context.WithCancel(context.Background())
	return r
}

// Run follows the schedules until ctx ends, and then interrupts the runs.
func (r *Runner) Run(ctx context.Context) {
	context.AfterFunc(ctx, r.stop)
	for retry.Sleep(r.life, pollInterval) == nil {
		r.poll()
	}
	r.mu.Lock()
	r.runs = nil // no further run starts
	r.mu.Unlock()
	r.wg.Wait()
}

func (r *Runner) poll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.plan(r.Known())) == 0 {
		return
	}
	if jobs, err := r.fetch(r.life); err == nil {
		for _, step := range r.plan(jobs) {
			step()
		}
	}
}

// plan returns the steps that bring the node in line with a list of jobs.
func (r *Runner) plan(jobs []backupjob.Job) (steps []func()) {
	gone := func(id string) bool {
		return !slices.ContainsFunc(jobs, func(j backupjob.Job) bool { return j.ID == id })
	}
	for _, active := range r.runs {
		if gone(active.id) {
			steps = append(steps, active.cancel)
		}
	}
	credentialIDs := r.credentialIDs()
	for _, id := range credentialIDs {
		if gone(id) {
			steps = append(steps, func() { r.removeCredentials(id) })
		}
	}
	for _, j := range jobs {
		// Such a run fails at once. So status warns now, and not after a missed backup.
		hasUnreportedLoss := !slices.Contains(credentialIDs, j.ID) && !j.HasLostCredentials()
		mayStart := j.Node == r.Node && r.Worker != nil && r.runs[j.Name] == nil
		if mayStart && (j.ShouldRun(time.Now()) || hasUnreportedLoss) {
			steps = append(steps, func() { r.start(newTask(j, jobs)) })
		}
	}
	return steps
}
