package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/host/mountpoint"
	"dfs/internal/auth/access"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/backupjob"
	"dfs/internal/client/fileconn"
	"dfs/internal/vocab/leaveout"
	"dfs/posixclient"
	"dfs/recovery/diskuse"
	"dfs/wal"
)

// The folders that dfs backup and backup jobs leave out.

const leaveOutHelp = "--leave-out takes a folder, by its path from the root of the file system or through a mount. Of that\n" +
	"folder, " + leaveout.Rule + "."

// leaveOutFlags are --leave-out and --leave-nothing-out.
type leaveOutFlags struct {
	command *cobra.Command
	words   []string
	nothing bool
}

func addLeaveOutFlags(c *cobra.Command) *leaveOutFlags {
	f := &leaveOutFlags{command: c}
	c.Flags().StringArrayVar(&f.words, "leave-out", nil, "do not back up the large files below `PATH`; may be repeated")
	c.Flags().BoolVar(&f.nothing, "leave-nothing-out", false, "back up all folders again")
	return f
}

// list returns the clean list that the flags ask for. Without a flag, that is kept.
func (f *leaveOutFlags) list(o *operator, kept []string) ([]string, error) {
	if err := exclusiveFlags(f.command, "leave-out", "leave-nothing-out"); err != nil {
		return nil, err
	}
	if len(f.words) == 0 && !f.nothing {
		return kept, nil
	}
	var paths []string
	for _, word := range f.words {
		word = pathInCluster(f.command, o.target, absoluteInMount(word))
		paths = append(paths, strings.TrimPrefix(word, parse.PathPrefix))
	}
	list, err := leaveout.Clean(paths)
	for _, p := range list {
		warnOfMountedPath(f.command, p)
	}
	return list, usage(f.command, err)
}

// absoluteInMount completes a relative path that leads into a mount. Any other relative path starts at the root of dfs.
func absoluteInMount(word string) string {
	if word == "" || path.IsAbs(word) || strings.HasPrefix(word, parse.PathPrefix) {
		return word
	}
	absolute, _ := filepath.Abs(word) // "" without a working directory
	if _, isInMount := mountpoint.Above(absolute); isInMount {
		return absolute
	}
	return word
}

// warnOfMissing names the given paths for which a run would leave nothing out.
func (f *leaveOutFlags) warnOfMissing(ctx context.Context, o *operator, list []string) {
	const dialWait = 10 * time.Second
	if len(f.words) == 0 {
		return
	}
	client, err := dialFiles(ctx, o.target, dialWait, false, fileconn.Unrestricted())
	if err != nil {
		o.notice("warning: cannot check that the folders of --leave-out exist: " + err.Error())
		return
	}
	defer func() { _ = client.Close() }() // it has written nothing
	for _, p := range list {
		if why := whyNoFolder(client, p); why != "" {
			o.notice("warning: nothing is left out for " + escape.ShellWord(p) + " now, because " + why)
		}
	}
}

// whyNoFolder follows no symbolic link, as a run does not. It returns "" for a folder, or if the user may not look.
func whyNoFolder(client *posixclient.Client, folder string) string {
	at := "/"
	for name := range strings.SplitSeq(folder[1:], "/") {
		at = path.Join(at, name)
		switch info, err := client.Lstat(at); {
		case stderrors.Is(err, os.ErrNotExist):
			return "dfs has no " + escape.ShellWord(at)
		case err != nil:
			return ""
		case info.Mode()&os.ModeSymlink != 0:
			return escape.ShellWord(at) + " is a symbolic link; name the folder that it leads to"
		case !info.IsDir():
			return escape.ShellWord(at) + " is no folder"
		}
	}
	return ""
}

// uncovered returns the paths that are neither in list nor below a path of it.
func uncovered(paths, list []string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return leaveout.Covers(list, p) })
}

// leaveOutRisk says what becomes of the backups of the added folders, if the job old gets the settings s.
func leaveOutRisk(added []string, old admin.BackupJob, s backupjob.Settings, now time.Time) string {
	risk := "the job will not back up the large files in " + escape.ShellWords(added) + ". "
	if old.LastGood.IsZero() {
		return risk + "It has no good backup of them"
	}
	next := old.Due.In(now.Location())
	if old.EverySeconds != s.EverySeconds || old.At != s.At {
		next = s.FirstDue(now)
	} else if next.Before(now) {
		next = now
	}
	risk += "Its last backup that may hold them is of " + jobTime(old.LastGood)
	at, expires := s.Expiry(old.LastGood, next)
	if !expires {
		return risk + ", and is kept for ever"
	}
	risk += ", and will expire around " + at.Format(time.DateOnly)
	if s.Keep != (backupjob.Retention{Last: s.Keep.Last}) {
		risk += " (an older one may stay longer, as the last of its period)"
	}
	if soonest, _ := s.Expiry(old.LastGood, now); soonest.Equal(now) {
		risk += ". If you run the job now, that last backup expires at once"
	}
	return risk
}

// printListChange prints the difference between two lists of a job.
func (o *operator) printListChange(old, list []string) {
	for _, p := range uncovered(old, list) {
		o.printf("backed up again from the next run: %s\n", escape.ShellWord(p))
	}
	for _, p := range list {
		if !slices.Contains(old, p) {
			o.printf("now left out: %s\n", escape.ShellWord(p))
		}
	}
}

// printJobLeftOut prints nothing for a job whose backups hold all files. A monitor's job has totals, but no paths.
func (o *operator) printJobLeftOut(j admin.BackupJob) {
	if len(j.LeaveOut) > 0 {
		o.printf("job %s leaves out %s (%s)\n", j.Name, escape.ShellWords(j.LeaveOut), leaveout.Rule)
	}
	switch {
	case j.LeaveOutChanged:
		o.printf("job %s: its last backup has left out %s, before the list was changed\n", j.Name, j.LeftOut.Totals)
	case j.LeftOut.Files > 0 || len(j.LeaveOut) > 0 && !j.LastGood.IsZero():
		o.printf("job %s: its last backup has left out %s\n", j.Name, j.LeftOut.Totals)
	}
	for _, p := range j.LeftOut.Missing {
		o.printf("job %s: warning: its last backup found no folder %s to leave out. If that was renamed, it is backed up "+
			"in full: give the job its whole list again, with --leave-out for each folder\n", j.Name, escape.ShellWord(p))
	}
}

// printLeftOut ends the output of a restore or an extract that lacks files.
func (o *operator) printLeftOut(verb string, t leaveout.Totals) {
	if t.Files > 0 {
		o.printf("not %s: %s, which the backup has left out because of --leave-out; %s\n", verb, t, leaveout.Rule)
	}
}

// measureFolders returns the directories of the file system. It returns nil after an error, or if the user is no admin.
func (o *operator) measureFolders(ctx context.Context) (dirs []*diskuse.Dir) {
	if o.usesTLS() && access.CheckAdmin(o.target.Credentials.Identity(), "dfs du") != nil {
		return nil
	}
	o.progress.show("looking for the largest folders")
	source, err := o.cluster().OpenSnapshots(ctx)
	if err == nil {
		defer source.Close()
		err = o.withCurrentView(ctx, source, "du", func(now blockstore.View) (err error) {
			dirs, err = diskuse.Directories(ctx, source.Logical(), "/", now)
			return err
		})
	}
	if err != nil {
		o.notice("cannot find the largest folders: " + err.Error())
		return nil
	}
	return dirs
}

// leaveOutAdvice returns lines to append to an error for lack of room, or "". lead is followed by the flags.
// Those repeat the folders in leftOut, because --leave-out replaces the list.
func leaveOutAdvice(dirs []*diskuse.Dir, leftOut []string, lead string) string {
	largest := diskuse.Largest(dirs, leftOut)
	if len(largest) == 0 {
		return ""
	}
	var advice strings.Builder
	advice.WriteString("\nThe largest folders in the backup are:")
	for _, d := range largest {
		fmt.Fprintf(&advice, "\n  %10s  %s", parse.SizeText(uint64(d.Size)*wal.BlockSize), escape.ShellWord(d.Path()))
	}
	first := []string{largest[0].Path()}
	advice.WriteString("\nIf you can do without a backup of the first one, " + lead)
	for _, p := range append(uncovered(leftOut, first), first...) {
		advice.WriteString(" --leave-out " + escape.ShellWord(p))
	}
	return advice.String()
}

func jobLeaveOutAdvice(dirs []*diskuse.Dir, j admin.BackupJob) string {
	return leaveOutAdvice(dirs, j.LeaveOut, "run: dfs backup job add "+escape.ShellWords([]string{j.Name, j.Target}))
}
