package wizard

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"dfs/admin"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/internal/cli/wizard/dialog"
	"dfs/internal/client/backupjob"
	"dfs/internal/ops/backup/target"
	"dfs/internal/ops/setup"
	"dfs/internal/ops/systemd"
)

// firstBackupWait is how long setup waits for the first backup. That suffices for a new file system.
const firstBackupWait = 20 * time.Second

var networkTypes = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "virtiofs", "9p", "fuse.sshfs", "fuse.rclone"}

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
		return w.takeBackup(w.Backup)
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
			return w.takeBackup(answer)
		}
		paths, err := w.pathsIn(answer)
		if err != nil {
			return err
		}
		return w.takeBackup(paths[0])
	})
}

func (w *wizard) takeBackup(answer string) (err error) {
	if dialog.IsNone(answer) {
		w.Backup = None
		return nil
	}
	a, err := target.Parse(answer)
	if err == nil && !a.Remote() {
		answer, err = w.backupDir(answer)
	}
	if err != nil {
		return err
	}
	isJob := func(j admin.BackupJob) bool { return j.Target == answer }
	isKeyDue := w.encryptsBackups(a) && !slices.ContainsFunc(w.jobs(), isJob) && !hasRepository(answer)
	if isKeyDue && w.BackupKeyFile != "" && filepath.Clean(w.BackupKeyFile) == filepath.Clean(w.RecoveryKeyFile) {
		return refusal("the backup key needs a file of its own: give --backup-key-file another name")
	}
	if v := w.volumeOf(answer); w.BackupKeyFile != "" && v != nil && v == w.volumeOf(resolved(w.BackupKeyFile)) {
		return refusal("the backup key must not lie on the disk of the backups: give --backup-key-file another place")
	}
	if isKeyDue && hostfile.Exists(w.BackupKeyFile) {
		_, err = recipientIn(w.BackupKeyFile)
	} else if isKeyDue {
		err = w.checkKeyFile(backupKey, w.BackupKeyFile)
	}
	if err == nil {
		w.Backup = answer
	}
	return err
}

// encryptsBackups spares a key to the owner whose backups are no more exposed than the files themselves.
func (w *wizard) encryptsBackups(a target.Address) bool {
	return a.Remote() || w.isEncrypted() || w.BackupKeyFile != ""
}

func (w *wizard) planBackup(p *plan) {
	for _, j := range w.jobs() {
		switch {
		case j.Node != w.config.ServerValue("id"):
		case j.HasLostCredentials() || !setup.HasJobCredentials(w.config, j.ID):
			p.add(w.jobStep("Give the backup job "+escape.Line(j.Name)+" its credentials again, and run it.", j.Settings))
		case filepath.IsAbs(j.Target) && hasRepository(j.Target) && !systemd.HasAdoptedRepository(j.Target):
			p.add(w.jobStep("Give the backup job "+escape.Line(j.Name)+" its directory again, and run it.", j.Settings))
		case j.LastGood.IsZero() && !j.Running:
			p.add(step{title: "Start the first backup of the job " + escape.Line(j.Name) + ".",
				commands: []command{dfs("backup", "job", "run", j.Name)},
				act:      func(ctx context.Context) error { return w.startBackup(ctx, j.Name) }})
		}
	}
	a, err := target.Parse(w.Backup)
	if !isGiven(w.Backup) || err != nil || slices.ContainsFunc(w.jobs(), func(j admin.BackupJob) bool { return j.Target == w.Backup }) {
		return
	}
	job := nightly
	job.Target = w.Backup
	job.KeyFile = w.BackupKeyFile
	for n := 2; slices.ContainsFunc(w.jobs(), func(j admin.BackupJob) bool { return j.Name == job.Name }); n++ {
		job.Name = nightly.Name + "-" + strconv.Itoa(n)
	}
	p.add(w.newJobStep(a, job))
}

// newJobStep gives no limits to a job whose repository has backups, because it would prune those.
func (w *wizard) newJobStep(a target.Address, job backupjob.Settings) step {
	const keepsAll = "The backups that are there stay, and so do all new ones (see: dfs backup job add --help)."
	title := "Back up to " + escape.Line(job.Target) + ", now and each night at " + job.At + "."
	detail := escape.Sprintf("Keep %d daily, %d weekly and %d monthly backups.", job.Keep.Daily, job.Keep.Weekly, job.Keep.Monthly)
	unlimited := job
	unlimited.Keep = backupjob.Retention{}
	s := w.jobStep(title, job)
	switch create := dfs("backup", "init", job.Target); {
	case hasRepository(job.Target):
		s, detail = w.jobStep(title, unlimited), "Use the repository that is there, and prune none of its backups."
	case w.encryptsBackups(a):
		detail += " Encrypt them with a key that you keep elsewhere."
		s.commands = append(w.encryptedInit(job.Target), s.commands...)
	default:
		s.commands = append([]command{create}, s.commands...)
	}
	s.details = []string{detail}
	s.act = func(ctx context.Context) error {
		hasBackups, err := w.prepareRepository(ctx, a)
		if err != nil {
			return err
		}
		if hasBackups {
			w.dialog.Item("      ", keepsAll)
			return w.jobStep(title, unlimited).act(ctx)
		}
		return w.jobStep(title, job).act(ctx)
	}
	return s
}

// encryptedInit is for a script.
func (w *wizard) encryptedInit(place string) []command {
	if recipient, err := recipientIn(w.BackupKeyFile); err == nil {
		return []command{dfs("backup", "init", "--recipient", recipient, place)}
	}
	return []command{{verbatim: "recipient=$(dfs backup keygen " + escape.ShellWord(cmp.Or(w.BackupKeyFile, "backup.key")) + ")"},
		{verbatim: `dfs backup init --recipient "$recipient" ` + escape.ShellWord(place)}}
}

func (w *wizard) jobStep(title string, j backupjob.Settings) step {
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
	return step{title: title, commands: []command{dfs(args...), dfs("backup", "job", "run", j.Name)},
		act: func(ctx context.Context) error {
			if err := w.run(ctx, dfs(args...)); err != nil {
				return err
			}
			return w.startBackup(ctx, j.Name)
		}}
}

// startBackup ends only its wait when the time is up.
func (w *wizard) startBackup(ctx context.Context, job string) error {
	limited, cancel := context.WithTimeout(ctx, firstBackupWait)
	defer cancel()
	err := w.run(limited, dfs("backup", "job", "run", job))
	if limited.Err() != nil && ctx.Err() == nil {
		w.dialog.Item("      ", "The backup goes on in the background (see: dfs backup job ls).")
		return nil
	}
	return err
}
