package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/backupjob"
	"dfs/recovery/diskuse"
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
	asJSON := list.Flags().Bool("json", false, "print JSON")
	listJobs := func(ctx context.Context, o *operator) error {
		show := func(o *operator, jobs []admin.BackupJob) { showJobs(ctx, o, jobs) }
		return query(asJSON, (*admin.Client).BackupJobs, show)(ctx, o)
	}
	c.AddCommand(newJobAddCommand(), operate(run, 1, nil, runJob), operate(remove, 1, nil, removeJob),
		operate(list, 0, nil, listJobs))
	return c
}

func runJob(ctx context.Context, o *operator) error {
	j, err := o.client.RunBackupJob(ctx, o.operands[0])
	if err == nil && j.Doubt != "" {
		o.notice("warning: " + j.Doubt)
	}
	switch {
	case err != nil:
		return err
	case j.TargetFull:
		return errors.New(errors.KindIO, "job %s has failed on node %s: %s%s", j.Name, j.Node, j.Error,
			jobLeaveOutAdvice(o.measureFolders(ctx), j))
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
	o.printJobLeftOut(j)
	return nil
}

func removeJob(ctx context.Context, o *operator) error {
	return o.changed("job "+o.operands[0]+" is removed; its backups stay, and so does their snapshot "+
		"(see dfs snapshot ls)")(nil, o.client.RemoveBackupJob(ctx, o.operands[0]))
}

func showJobs(ctx context.Context, o *operator, jobs []admin.BackupJob) {
	table("NAME\tNODE\tSTATE\tLAST GOOD\tDUE\tSCHEDULE\tTARGET", func(j admin.BackupJob) string {
		last := jobTime(j.LastGood)
		if j.ReadBack == backupjob.ReadBackNone && !j.LastGood.IsZero() {
			last += " (not read back)"
		}
		return strings.Join([]string{j.Name, j.Node, j.State(time.Now()), last, jobTime(j.Due),
			jobSchedule(j), escape.Name(j.Target)}, "\t")
	})(o, jobs)
	folders := sync.OnceValue(func() []*diskuse.Dir { return o.measureFolders(ctx) })
	for _, j := range jobs {
		o.printJobLeftOut(j)
		if problem := cmp.Or(j.Error, j.Damage, j.Doubt); problem != "" {
			o.printf("job %s: %s\n", j.Name, problem)
		}
		if !j.TargetFull || j.Error == "" {
			continue
		}
		if advice := jobLeaveOutAdvice(folders(), j); advice != "" {
			o.printLines(o.plain.Complete(strings.TrimPrefix(advice, "\n")) + "\n")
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
