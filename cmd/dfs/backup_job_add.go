package main

import (
	"cmp"
	"context"
	"encoding/json"
	stderrors "errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/backup/repo/prune"
	"dfs/backup/target"
	"dfs/host/setup"
	"dfs/internal/client/backupjob"
)

// jobFlags are the flags of dfs backup job add.
type jobFlags struct {
	*targetFlags
	times    *timeFlags
	given    admin.BackupJob
	keep     *prune.Retention
	leaveOut *leaveOutFlags
	readBack string
	yes      bool
}

func newJobAddCommand() *cobra.Command {
	c := &cobra.Command{Use: "add [CLUSTER] NAME TARGET", Short: "add a job, or change one",
		Long: `Let this machine's node back up into the repository TARGET on a schedule. The job also verifies and prunes.
The node tries TARGET first, and keeps a copy of your credentials for it. A directory is given to the node's
service, which may restart once.

Repeat the command with the same NAME and TARGET to change the settings or the credentials. A flag that is left
out keeps its value. 0 drops a --keep flag, and none drops --at or --limit-rate.

` + leaveOutHelp + `
--leave-out replaces the job's list, and --leave-nothing-out empties it. A new path needs a yes.`,
		Example: "  dfs backup job add nightly sftp://me@vault/srv/dfs --every 1d --at 03:00 --keep-daily 7"}
	f := &jobFlags{targetFlags: addTargetFlags(c), keep: addRetentionFlags(c), leaveOut: addLeaveOutFlags(c),
		times: addTimeFlags(c, 24*time.Hour, "the time between two backups, such as 6h or 1d")}
	flags := c.Flags()
	flags.StringVar(&f.readBack, "read-back", "all", "the `PACKS` to download and verify: all (in turn), new or none")
	flags.BoolVar(&f.given.AllowForeign, "allow-foreign", false, allowForeignUsage)
	flags.BoolVar(&f.given.NoEncryption, "no-encryption", false, "on an encrypted cluster, accept a repository without a key")
	flags.StringVar(&f.given.KeyFile, "key-file", "", "have status check that the backup key in `FILE` leaves the box")
	flags.StringVar(&f.given.Node, "node", "", "the member that runs the job (at first the one on this machine)")
	flags.BoolVarP(&f.yes, "yes", "y", false, "do not ask before a change that may remove backups, or that leaves a folder out")
	return refuseNonPaths(operate(c, 2, nil, f.add))
}

// update sets a stored value if its flag is given.
func update[T any](c *cobra.Command, flag string, stored *T, given T) {
	if c.Flags().Changed(flag) {
		*stored = given
	}
}

// applyTo changes the settings whose flags are given, except for the rate.
func (f *jobFlags) applyTo(j *admin.BackupJob) (err error) {
	c := f.command
	update(c, "keep", &j.Keep.Last, f.keep.Last)
	update(c, "keep-daily", &j.Keep.Daily, f.keep.Daily)
	update(c, "keep-weekly", &j.Keep.Weekly, f.keep.Weekly)
	update(c, "keep-monthly", &j.Keep.Monthly, f.keep.Monthly)
	update(c, "keep-yearly", &j.Keep.Yearly, f.keep.Yearly)
	update(c, "allow-foreign", &j.AllowForeign, f.given.AllowForeign)
	update(c, "no-encryption", &j.NoEncryption, f.given.NoEncryption)
	update(c, "node", &j.Node, f.given.Node)
	update(c, "key-file", &j.KeyFile, f.given.KeyFile)
	if j.KeyFile != "" {
		j.KeyFile, err = filepath.Abs(j.KeyFile)
	}
	switch f.readBack {
	case "":
		err = stderrors.New("the word after --read-back is empty")
	case "all":
		update(c, "read-back", &j.ReadBack, backupjob.ReadBackAll)
	default:
		j.ReadBack = backupjob.ReadBack(f.readBack)
	}
	return cmp.Or(err, f.times.applyTo(&j.EverySeconds, &j.At), j.Validate())
}

// wanted returns the job as it is to be, and as it is. The ID of the second is empty if there is no such job.
func (f *jobFlags) wanted(ctx context.Context, o *operator, a target.Address) (j, old admin.BackupJob, err error) {
	jobs, err := o.client.BackupJobs(ctx)
	if err != nil {
		return j, old, err
	}
	old, _ = backupjob.Find(jobs, o.operands[0])
	j = admin.BackupJob{Settings: old.Settings, Node: old.Node}
	j.Name = o.operands[0]
	if j.LeaveOut, err = f.leaveOut.list(o, old.LeaveOut); err != nil {
		return j, old, err
	}
	j.Target = a.String()
	if !a.Remote() {
		j.Target, err = filepath.Abs(a.String())
	}
	err = cmp.Or(err, f.applyTo(&j))
	givesKeep := slices.ContainsFunc(retentionFlags, f.command.Flags().Changed)
	if givesKeep && old.ID == "" {
		err = cmp.Or(f.keep.Validate(), err)
	}
	return j, old, usage(f.command, err)
}

// confirmRisks asks before a job leaves out a further folder, or gets rules that may remove backups which it has kept
// so far.
func (f *jobFlags) confirmRisks(ctx context.Context, o *operator, old, j admin.BackupJob) error {
	var risks []string
	if old.ID != "" && j.Keep.KeepsLessThan(old.Keep) && !f.yes {
		risks = append(risks, "the job would keep fewer backups than now, so its next run may delete some")
	}
	if added := uncovered(j.LeaveOut, old.LeaveOut); len(added) > 0 {
		risks = append(risks, leaveOutRisk(added, old, j.Settings, time.Now()))
	}
	if len(risks) == 0 {
		return nil
	}
	question := "Change the job?"
	if old.ID == "" {
		question = "Add the job?"
	}
	return o.confirmRisk(ctx, f.command, strings.Join(risks, "; and "), question)
}

func (f *jobFlags) add(ctx context.Context, o *operator) error {
	a, err := target.Parse(o.operands[1])
	if err != nil {
		return usage(f.command, err)
	}
	j, old, err := f.wanted(ctx, o, a)
	if err != nil {
		return err
	}
	options, err := f.options(a)
	if err != nil {
		return err
	}
	update(f.command, "limit-rate", &j.BytesPerSecond, options.BytesPerSecond)
	f.leaveOut.warnOfMissing(ctx, o, j.LeaveOut)
	if err := f.confirmRisks(ctx, o, old, j); err != nil {
		return err
	}
	o.printEndpoint(options.Credentials)
	credentials, err := json.Marshal(options.Credentials)
	if err != nil {
		return err
	}
	if j, err = setup.AddBackupJob(ctx, o.client, o.target.Config, j, credentials); err != nil {
		return explainChain(o.operands[1], err)
	}
	o.printListChange(old.LeaveOut, j.LeaveOut)
	o.printf("node %s runs job %s %s, next at %s; to try it now: dfs backup job run %[2]s%[5]s\n",
		j.Node, j.Name, jobSchedule(j), jobTime(j.Due), configArgument(f.command))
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
