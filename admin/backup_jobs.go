package admin

import (
	"cmp"
	"context"
	"time"

	"dfs/admin/internal/verdict"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/client/backupjob"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/jobpb"
)

// BackupJob is a scheduled backup with its last result. It holds no secret.
type BackupJob = backupjob.Job

// UnsettledBackup describes a backup that is stored, although its job's run has failed afterwards.
type UnsettledBackup = backupjob.Unsettled

// addJobTimeout includes the node's trial of the target.
const addJobTimeout = 2 * time.Minute

// BackupJobs lists the jobs by name.
func (c *Client) BackupJobs(ctx context.Context) ([]BackupJob, error) {
	list, err := ask(ctx, c.jobService(), jobpb.BackupJobsClient.List, &jobpb.ListRequest{})
	if err != nil {
		return nil, err
	}
	return backupjob.DecodeList(list)
}

func (c *Client) jobService() service[jobpb.BackupJobsClient] {
	return service[jobpb.BackupJobsClient]{c, jobpb.NewBackupJobsClient, changeTimeout, nil}
}

// AddBackupJob gives the settings of j to the member j.Node, along with the target's credentials as a JSON object.
// A job with the same name and target is replaced, and keeps its results.
func (c *Client) AddBackupJob(ctx context.Context, j BackupJob, credentials []byte) (BackupJob, error) {
	m, err := j.Encode()
	if err != nil {
		return BackupJob{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, addJobTimeout)
	defer cancel()
	return c.atJobNode(ctx, j.Node, func(node jobpb.BackupJobsClient) (*jobpb.Job, error) {
		return node.Add(ctx, &jobpb.AddRequest{Job: m, Credentials: credentials})
	})
}

// RunBackupJob runs a job now, and returns it with the run's Error and Damage. The run continues if ctx ends.
func (c *Client) RunBackupJob(ctx context.Context, name string) (BackupJob, error) {
	j, err := c.backupJob(ctx, name)
	if err != nil {
		return j, err
	}
	return c.atJobNode(ctx, j.Node, func(node jobpb.BackupJobsClient) (*jobpb.Job, error) {
		return node.Run(ctx, &jobpb.NameRequest{Name: name})
	})
}

// RemoveBackupJob removes a job and interrupts its run. The backups stay. An unknown name is KindNotExist.
func (c *Client) RemoveBackupJob(ctx context.Context, name string) error {
	if _, err := c.backupJob(ctx, name); err != nil {
		return err
	}
	_, err := ask(ctx, c.jobService(), jobpb.BackupJobsClient.Remove, &jobpb.NameRequest{Name: name})
	return err
}

func (c *Client) backupJob(ctx context.Context, name string) (BackupJob, error) {
	jobs, err := c.BackupJobs(ctx)
	j, missing := backupjob.Find(jobs, name)
	return j, cmp.Or(err, missing)
}

func (c *Client) atJobNode(ctx context.Context, id string, call func(jobpb.BackupJobsClient) (*jobpb.Job, error),
) (BackupJob, error) {
	s, err := c.Status(ctx)
	if err != nil {
		return BackupJob{}, err
	}
	n := s.members.Replying().WithID(id)
	if n == nil {
		return BackupJob{}, errors.New(errors.KindUnavailable, "the job's node does not reply: %s", verdict.JobNodeRemedy(id))
	}
	conn, err := c.cluster.Conn(n.ReachedAt)
	if err != nil {
		return BackupJob{}, err
	}
	reply, err := call(jobpb.NewBackupJobsClient(conn))
	if err != nil {
		return BackupJob{}, err
	}
	return backupjob.Decode(reply.GetDocument())
}

// keysOnBox looks for the key files of this machine's jobs. A node cannot, because its service sees no home directory.
func keysOnBox(f *verdict.Figures) map[string]bool {
	found := map[string]bool{}
	for _, j := range f.BackupJobs {
		if n := f.Members.WithID(j.Node); j.KeyFile != "" && n != nil && cluster.SameHost(n.Address) {
			found[j.Name] = hostfile.Exists(j.KeyFile)
		}
	}
	return found
}
