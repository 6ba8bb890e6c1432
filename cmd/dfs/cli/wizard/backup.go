package wizard

import (
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"dfs/admin"
	"dfs/backup/target"
	"dfs/cmd/dfs/cli/wizard/dialog"
	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/leaveout"
)

// firstBackupWait is how long setup waits for the first backup. That suffices for a new file system.
const firstBackupWait = 20 * time.Second

// nightly lacks the target.
var nightly = backupjob.Settings{Name: "nightly", EverySeconds: 24 * 60 * 60, At: "03:00",
	Keep: backupjob.Retention{Daily: 7, Weekly: 4, Monthly: 12}}

func (w *wizard) jobs() []admin.BackupJob {
	if w.cluster == nil {
		return nil
	}
	return w.cluster.BackupJobs
}

// backupTargets returns those of the jobs after the plan.
func (w *wizard) backupTargets() (targets []string) {
	for _, j := range w.jobs() {
		targets = append(targets, j.Target)
	}
	if isGiven(w.Backup) {
		targets = append(targets, w.Backup)
	}
	return targets
}

func (w *wizard) chooseBackup(ctx context.Context) error {
	if w.Backup != "" {
		return w.takeBackup(ctx, w.Backup)
	}
	if !w.knowsCluster() || slices.ContainsFunc(w.jobs(), admin.BackupJob.LeavesBox) || w.Yes {
		return nil
	}
	w.showVolumes()
	q := question{text: "Where should backups go?", proposal: w.numbersOf(w.proposeBackup()),
		intro: "Only a backup survives the loss of all boxes, and only one in another place survives a fire. " +
			"Type a number of the list, a directory, or:\n  sftp://USER@HOST/~/dfs    root's SSH key must work there\n" +
			"  s3://BUCKET/dfs           with root's keys in ~/.aws"}
	if len(w.jobs()) > 0 { // status sends the owner here for a second job
		q.text, q.proposal = "No backup leaves its box yet. Where else should backups go?", None
	}
	return w.settle(ctx, "", q, func(answer string) error {
		if _, err := strconv.Atoi(answer); err != nil {
			return w.takeBackup(ctx, answer)
		}
		paths, err := w.pathsIn(answer)
		if err != nil {
			return err
		}
		return w.takeBackup(ctx, paths[0])
	})
}

func (w *wizard) takeBackup(ctx context.Context, answer string) (err error) {
	if dialog.IsNone(answer) {
		w.Backup = None
		return nil
	}
	a, err := w.backupAddress(answer)
	if err != nil {
		return err
	}
	if v := w.volumeOf(a.String()); w.BackupKeyFile != "" && v != nil && v == w.volumeOf(resolved(w.BackupKeyFile)) {
		return refusal("the backup key must not lie on the disk of the backups: give --backup-key-file another place")
	}
	if !w.hasJobFor(a.String()) {
		if w.repository, err = reach(ctx, a); err != nil {
			return err
		}
		if err := w.checkBackupKey(w.repository); err != nil {
			return err
		}
	}
	w.Backup = a.String()
	return nil
}

func (w *wizard) backupAddress(answer string) (target.Address, error) {
	a, err := target.Parse(answer)
	if err != nil || a.Remote() {
		return a, err
	}
	dir, err := w.backupDir(answer)
	if err != nil {
		return a, err
	}
	return target.Parse(dir)
}

func (w *wizard) hasJobFor(target string) bool {
	isSame := func(j admin.BackupJob) bool { return subdir.Backup.Follow(j.Target) == subdir.Backup.Follow(target) }
	return slices.ContainsFunc(w.jobs(), isSame)
}

// newJob returns the job that the plan adds. It has no limits if its repository has backups, because it would prune those.
func (w *wizard) newJob() (job backupjob.Job, isPlanned bool) {
	if !isGiven(w.Backup) || w.hasJobFor(w.Backup) {
		return job, false
	}
	job = backupjob.Job{Settings: nightly, Place: w.repository.place}
	job.Target = w.Backup
	job.KeyFile = w.BackupKeyFile
	job.LeaveOut = w.leaveOut
	if w.repository.hasBackups {
		job.Keep = backupjob.Retention{}
	}
	for n := 2; slices.ContainsFunc(w.jobs(), func(j admin.BackupJob) bool { return j.Name == job.Name }); n++ {
		job.Name = nightly.Name + "-" + strconv.Itoa(n)
	}
	return job, true
}

func (w *wizard) planBackup(p *plan) {
	for _, j := range w.jobs() {
		switch {
		case j.Node != w.config.ServerValue("id"):
		case j.HasLostCredentials() || !setup.HasJobCredentials(w.config, j.ID):
			p.add(jobStep("Give the backup job "+escape.Line(j.Name)+" its credentials again, and run it.", j.Settings))
		case filepath.IsAbs(j.Target) && hasRepository(j.Target) && !isAdopted(j.Target):
			p.add(jobStep("Give the backup job "+escape.Line(j.Name)+" its directory again, and run it.", j.Settings))
		case j.LastGood.IsZero() && !j.Running:
			p.add(step{title: "Start the first backup of the job " + escape.Line(j.Name) + ".",
				commands: []command{runJob(j.Name)}})
		}
	}
	if job, isPlanned := w.newJob(); isPlanned {
		w.planNewJob(p, job.Settings)
	}
}

// isAdopted accepts both names of a repository that has been hidden.
func isAdopted(dir string) bool {
	return systemd.HasAdoptedRepository(dir) || systemd.HasAdoptedRepository(subdir.Backup.Follow(dir))
}

func (w *wizard) planNewJob(p *plan, job backupjob.Settings) {
	s, r := jobStep("Back up to "+escape.Line(job.Target)+", now and each night at "+job.At+".", job), w.repository
	detail := escape.Sprintf("Keep %d daily, %d weekly and %d monthly backups.", job.Keep.Daily, job.Keep.Weekly, job.Keep.Monthly)
	var creation []command
	switch {
	case r.hasBackups:
		detail = "Use the repository that is there, and prune none of its backups."
	case r.exists:
	case w.encryptsBackups(r):
		detail += " Encrypt them with a key that you keep elsewhere."
		making, recipient := w.keyCommands(backupKey, w.BackupKeyFile)
		creation = append(making, dfs("backup", "init", "--recipient", recipient, job.Target))
	default:
		creation = []command{dfs("backup", "init", job.Target)}
	}
	s.details = []string{detail}
	if len(job.LeaveOut) > 0 {
		s.details = append(s.details, "Leave out "+escape.Line(listOf(job.LeaveOut))+" ("+leaveout.Rule+").")
		s.commands[0].words = append(s.commands[0].leavingOut(job.LeaveOut).words, "--yes") // the plan gets that yes
	}
	s.commands = append(creation, s.commands...)
	p.add(s)
	own, _ := recipientIn(w.BackupKeyFile) // "" without a key
	if len(r.recipients) > 0 && !slices.Contains(r.recipients, own) {
		p.chores = append(p.chores, "The repository for the backups is there already, so setup makes no key. "+
			"Make sure that you have the private key of:\n  "+r.recipients[0])
	}
	if text := w.backupRoomText(job); text != "" {
		p.chores = append(p.chores, text)
	}
}

// jobStep has no --leave-out, so a job that exists keeps its list.
func jobStep(title string, j backupjob.Settings) step {
	every := time.Duration(j.EverySeconds) * time.Second
	args := []string{"backup", "job", "add", j.Name, j.Target, "--every", strings.TrimSuffix(every.String(), "0m0s")}
	if every%time.Hour != 0 {
		args[len(args)-1] = every.String()
	}
	for _, f := range [][]string{{"--at", j.At}, {"--keep", strconv.Itoa(j.Keep.Last)}, {"--keep-daily", strconv.Itoa(j.Keep.Daily)},
		{"--keep-weekly", strconv.Itoa(j.Keep.Weekly)}, {"--keep-monthly", strconv.Itoa(j.Keep.Monthly)},
		{"--keep-yearly", strconv.Itoa(j.Keep.Yearly)}, {"--limit-rate", strconv.FormatInt(j.BytesPerSecond, 10)},
		{"--read-back", string(j.ReadBack)}, {"--key-file", j.KeyFile}} {
		if f[1] != "" && f[1] != "0" {
			args = append(args, f...)
		}
	}
	if j.AllowForeign {
		args = append(args, "--allow-foreign")
	}
	return step{title: title, commands: []command{dfs(args...), runJob(j.Name)}}
}

func runJob(name string) command {
	c := dfs("backup", "job", "run", name)
	c.patience, c.ifSlow = firstBackupWait, "The backup goes on in the background (see: dfs backup job ls)."
	return c
}
