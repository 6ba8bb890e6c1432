package setup

import (
	"context"
	stderrors "errors"
	"strings"

	"dfs/admin"
	"dfs/backup/repo"
	"dfs/backup/target"
	"dfs/host/systemd"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
)

// AddBackupJob gives a job to j.Node, or to a member on this machine if that is empty. c may be nil.
func AddBackupJob(ctx context.Context, client *admin.Client, c *config.Config, j admin.BackupJob, credentials []byte,
) (added admin.BackupJob, err error) {
	a, err := target.Parse(j.Target)
	if err != nil {
		return added, err
	}
	own := c != nil && c.IsNode() && (j.Node == "" || j.Node == c.ServerValue("id"))
	if own {
		j.Node = c.ServerValue("id")
	}
	if j.Node, err = jobNode(ctx, client, j); err != nil {
		return added, err
	}
	if !own || !nodeOf(c).Service || a.Remote() || !repo.At(a) { // only a repository changes its owner
		return client.AddBackupJob(ctx, j, credentials)
	}
	if err := repo.CheckAlone(a.Path); err != nil {
		return added, errors.New(errors.KindOf(err), "the service must own all of the directory, but %w", err)
	}
	undo, err := systemd.AdoptRepository(ctx, a.Path, fstab.MountPointOf(a.Path))
	if err != nil {
		return added, err
	}
	if err = systemd.ExposeDisk(ctx, a.Path); err == nil {
		added, err = addAfterRestart(ctx, c, j, credentials)
		if err == nil || ctx.Err() != nil || errors.Is(err, errors.KindUnavailable) || errors.Is(err, errors.KindTimeout) {
			return added, err // without a refusal, the node may have the job
		}
	}
	return added, stderrors.Join(err, undo())
}

// addAfterRestart uses new connections, because an old one may be waiting to reconnect.
func addAfterRestart(ctx context.Context, c *config.Config, j admin.BackupJob, credentials []byte,
) (admin.BackupJob, error) {
	client, err := dialAdmin(ctx, c)
	if err != nil {
		return admin.BackupJob{}, err
	}
	defer client.Close()
	return client.AddBackupJob(ctx, j, credentials)
}

// jobNode checks that the cluster takes the job, and that j.Node is a member. If that is empty, it finds one on this
// machine.
func jobNode(ctx context.Context, client *admin.Client, j admin.BackupJob) (string, error) {
	if _, err := client.BackupJobs(ctx); err != nil {
		return "", err
	}
	status, err := client.Status(ctx)
	if err != nil {
		return "", err
	}
	var ids []string
	for _, n := range status.Nodes {
		if n.ID == j.Node || j.Node == "" && n.Details != nil && cluster.SameHost(n.Address) {
			return n.ID, nil
		}
		ids = append(ids, n.ID)
	}
	return "", errors.New(errors.KindInvalid, "a job runs on a member: name one of %s with --node",
		strings.Join(ids, ", "))
}
