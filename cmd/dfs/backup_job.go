package main

import (
	"cmp"
	"context"
	"encoding/json"
	stderrors "errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
	"dfs/internal/ops/backup/repo/prune"
	"dfs/internal/ops/backup/target"
	"dfs/internal/ops/setup"
)

func newBackupJobCommand() *cobra.Command {
	c := &cobra.Command{Use: "job", Short: "let a node back up, verify and prune on a schedule", Args: noArgs,
		Example: "  dfs backup job add nightly /backup/dfs --every 1d --at 03:00 --keep-daily 7\n  dfs backup job ls",
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() }}
	list := &cobra.Command{Use: "ls [CLUSTER]", Short: "list the jobs and their last good backups",
		Example: "  dfs backup job ls"}
	run := &cobra.Command{Use: "run [CLUSTER] NAME", Short: "run a job now, and wait for its result",
		Long: "Run a job on its node, after any run in progress. The exit code is 1 if the run fails or finds damage.\n" +
			"Ctrl-C ends only the wait.",
		Example: "  dfs backup job run nightly"}
	remove := &cobra.Command{Use: "rm [CLUSTER] NAME", Short: "remove a job and its credentials; the backups stay",
		Example: "  dfs backup job rm nightly"}
	c.AddCommand(newJobAddCommand(), operate(run, 1, nil, runJob), operate(remove, 1, nil, removeJob),
		operate(list, 0, nil, query(list.Flags().Bool("json", false, "print JSON"), (*admin.Client).BackupJobs, showJobs)))
	return c
}

// jobFlags are the flags of dfs backup job add.
type jobFlags struct {
	*targetFlags
	job      admin.BackupJob
	every    time.Duration
	keep     *prune.Retention
	readBack string
}

func newJobAddCommand() *cobra.Command {
	c := &cobra.Command{Use: "add [CLUSTER] NAME TARGET", Short: "add a job, or change one",
		Long: `Let this machine's node back up into the repository TARGET on a schedule. The job also verifies and prunes.
The node tries TARGET first, and keeps a copy of your credentials for it. A directory is given to the node's
service, which may restart once.

Repeat the command with the same NAME and TARGET to change the settings, the credentials or the node.`,
		Example: "  dfs backup job add nightly sftp://me@vault/srv/dfs --every 1d --at 03:00 --keep-daily 7"}
	f := &jobFlags{targetFlags: addTargetFlags(c), keep: addRetentionFlags(c)}
	durationVar(c.Flags(), &f.every, "every", 24*time.Hour, "the time between two backups, such as 6h or 1d")
	c.Flags().StringVar(&f.job.At, "at", "", "the time of day on the node, as `HH:MM` (default: start now)")
	c.Flags().StringVar(&f.readBack, "read-back", "all", "the `PACKS` to download and verify: all (in turn), new or none")
	c.Flags().BoolVar(&f.job.AllowForeign, "allow-foreign", false, allowForeignUsage)
	c.Flags().StringVar(&f.job.Node, "node", "", "the member that runs the job (default: the one on this machine)")
	return refuseNonPaths(operate(c, 2, nil, f.add))
}

// complete fills in the job's settings.
func (f *jobFlags) complete(name, text string) (target.Address, error) {
	a, err := target.Parse(text)
	if err == nil && !a.Remote() {
		text, err = filepath.Abs(text)
	}
	j, changed := &f.job, f.command.Flags().Changed
	j.Name, j.Target, j.EverySeconds, j.Keep = name, text, int64(f.every/time.Second), backupjob.Retention(*f.keep)
	if slices.ContainsFunc([]string{"keep", "keep-daily", "keep-weekly", "keep-monthly", "keep-yearly"}, changed) {
		err = cmp.Or(err, f.keep.Validate())
	}
	if f.readBack == "" {
		err = stderrors.New("the word after --read-back is empty")
	} else if f.readBack != "all" {
		j.ReadBack = backupjob.ReadBack(f.readBack)
	}
	if changed("at") && j.At == "" {
		err = stderrors.New("the time after --at is empty")
	}
	return a, usage(f.command, cmp.Or(err, j.Validate()))
}

func (f *jobFlags) add(ctx context.Context, o *operator) error {
	a, err := f.complete(o.operands[0], o.operands[1])
	if err != nil {
		return err
	}
	options, err := f.options(a)
	if err != nil {
		return err
	}
	o.printEndpoint(options.Credentials)
	f.job.BytesPerSecond = options.BytesPerSecond
	credentials, err := json.Marshal(options.Credentials)
	if err != nil {
		return err
	}
	j, err := setup.AddBackupJob(ctx, o.client, o.target.Config, f.job, credentials)
	if err != nil {
		return explainChain(o.operands[1], err)
	}
	o.printf("node %s runs job %s %s, next at %s; to try it now: dfs backup job run %[2]s%[5]s\n",
		j.Node, j.Name, jobSchedule(j), jobTime(j.Due), configArgument(f.command))
	if !j.Guarded {
		o.notice("warning: node " + j.Node + " is older than this command. It ignores --read-back, and prunes the " +
			"backups of any file system in the target. Upgrade it, and repeat this command")
	}
	if j.Keep == (backupjob.Retention{}) {
		o.notice("the job keeps every backup; to bound the repository, repeat this command with --keep-daily 30")
	}
	if options.Credentials.SessionToken != "" {
		o.notice("warning: the job fails once its AWS session token expires; repeat this command with a lasting key")
	}
	o.warnOfUnencryptedJob(ctx, j)
	o.warnOfSharedDrive(ctx, j)
	return nil
}

func runJob(ctx context.Context, o *operator) error {
	j, err := o.client.RunBackupJob(ctx, o.operands[0])
	if err == nil && j.Doubt != "" {
		o.notice("warning: " + j.Doubt)
	}
	switch {
	case err != nil:
		return err
	case j.Error != "":
		return errors.New(errors.KindIO, "job %s has failed on node %s: %s", j.Name, j.Node, j.Error)
	case j.Damage != "":
		return errors.New(errors.KindCorrupt, "job %s has found damage: %s. Run it again to repair the current data",
			j.Name, j.Damage)
	case j.ReadBack == backupjob.ReadBackNone:
		o.printf("job %s has made a backup, and has not read it back; the next is due at %s\n", j.Name, jobTime(j.Due))
	default:
		o.printf("job %s has made a good backup; the next is due at %s\n", j.Name, jobTime(j.Due))
	}
	return nil
}

func removeJob(ctx context.Context, o *operator) error {
	return o.changed("job "+o.operands[0]+" is removed; its backups stay, and so does their snapshot "+
		"(see dfs snapshot ls)")(nil, o.client.RemoveBackupJob(ctx, o.operands[0]))
}

func showJobs(o *operator, jobs []admin.BackupJob) {
	table("NAME\tNODE\tSTATE\tLAST GOOD\tDUE\tSCHEDULE\tTARGET", func(j admin.BackupJob) string {
		last := jobTime(j.LastGood)
		if j.ReadBack == backupjob.ReadBackNone && !j.LastGood.IsZero() {
			last += " (not read back)"
		}
		return strings.Join([]string{j.Name, j.Node, j.State(time.Now()), last, jobTime(j.Due),
			jobSchedule(j), escape.Name(j.Target)}, "\t")
	})(o, jobs)
	for _, j := range jobs {
		if problem := cmp.Or(j.Error, j.Damage, j.Doubt); problem != "" {
			o.printf("job %s: %s\n", j.Name, problem)
		}
	}
}

func (o *operator) printJobStatus(s *admin.Status) {
	for _, j := range s.BackupJobs {
		o.printf("backup job %s: %s; last %s backup: %s\n", j.Name, j.State(time.Now()), backupjob.Quality(j),
			jobTime(j.LastGood))
		if note, found := unencryptedJobNote(s, j.Name); found {
			o.printf("note: %s. Next: %s\n", note.Cause, note.Next)
		}
	}
}

// warnOfUnencryptedJob says nothing if the cluster is not encrypted, or does not report its status.
func (o *operator) warnOfUnencryptedJob(ctx context.Context, j admin.BackupJob) {
	if !o.usesTLS() || !backupjob.IsUnencrypted(j) {
		return
	}
	s, err := o.client.StatusWithLeader(ctx)
	if err != nil {
		return
	}
	if note, found := unencryptedJobNote(s, j.Name); found {
		o.notice("warning: " + note.Cause + ". Next: " + note.Next)
	}
}

// warnOfSharedDrive leaves it to status whether a shared drive matters in this cluster.
func (o *operator) warnOfSharedDrive(ctx context.Context, j admin.BackupJob) {
	if j.SharesDriveWith == "" {
		return
	}
	s, err := o.client.StatusWithLeader(ctx)
	if err != nil {
		return
	}
	for _, w := range s.Warnings {
		if w.Kind == admin.WarnJobDrive && w.Subject == j.Name {
			o.notice("warning: " + w.Cause + ". Next: " + w.Next)
		}
	}
}

func unencryptedJobNote(s *admin.Status, job string) (_ admin.Warning, found bool) {
	if s.Encryption == nil {
		return admin.Warning{}, false
	}
	for _, note := range s.Encryption.Notes {
		if note.Kind == admin.NoteBackup && note.Subject == job {
			return note, true
		}
	}
	return admin.Warning{}, false
}

func jobTime(t time.Time) string {
	if t.IsZero() {
		return "none"
	}
	return t.Local().Format(timeLayout)
}

func jobSchedule(j admin.BackupJob) string {
	const day = 24 * time.Hour
	switch {
	case j.At != "":
		return fmt.Sprintf("every %dd at %s", j.Every()/day, j.At)
	case j.Every()%day == 0:
		return fmt.Sprintf("every %dd", j.Every()/day)
	}
	return "every " + strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(j.Every().String())
}
