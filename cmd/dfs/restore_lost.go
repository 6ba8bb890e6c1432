package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/backup/lost"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
)

// lostReport is the output of dfs restore --lost --json.
type lostReport struct {
	DryRun   bool        `json:"dry_run"`
	Whole    int         `json:"whole"`
	NotWhole int         `json:"not_whole"`
	Files    []lost.File `json:"files"`
}

func isNotWhole(f lost.File) bool { return !f.Outcome.IsWhole() && f.Outcome != lost.Removed }

// lostFlags are the flags of dfs restore --lost.
type lostFlags struct{ isSet, dryRun bool }

func addLostFlags(c *cobra.Command) *lostFlags {
	var f lostFlags
	c.Flags().BoolVar(&f.isSet, "lost", false, "put back only the files that have lost data, into a cluster in use")
	c.Flags().BoolVarP(&f.dryRun, "dry-run", "n", false, "with --lost: only print what would be restored")
	c.PreRunE = func(c *cobra.Command, args []string) error {
		switch {
		case !f.isSet && f.dryRun:
			return usage(c, stderrors.New("--dry-run needs --lost"))
		case !f.isSet:
			return nil
		case isPipe(args[len(args)-1]):
			return usage(c, stderrors.New("--lost reads no pipe; give a repository, a directory or a full backup's file"))
		}
		return exclusiveFlags(c, "lost", "at")
	}
	return &f
}

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return path == backupset.Pipe || err == nil && !info.IsDir() && !info.Mode().IsRegular()
}

func (o *operator) restoreLost(ctx context.Context, from backups, d *archive.Decoder, dryRun, asJSON bool) error {
	sources, err := from.ForLostFiles(ctx, d)
	if err != nil {
		return err
	}
	var shown time.Time
	options := lost.Options{DryRun: dryRun, Notice: o.notice, Progress: func(p lost.Progress) {
		if time.Since(shown) >= progressInterval {
			shown = time.Now()
			o.progress.show("restoring: %d of %d files, %s read", p.Done, p.Files, parse.SizeText(p.Bytes))
		}
	}}
	files, err := o.cluster().RestoreLost(ctx, sources, options,
		func(p admin.FsckProgress) { o.progress.show("checking %s: %d so far", p.Step, p.Done) })
	if err != nil && len(files) == 0 {
		return err
	}
	report := lostReport{DryRun: dryRun, Files: append([]lost.File{}, files...)}
	for _, f := range files {
		if f.Outcome.IsWhole() {
			report.Whole++
		} else if isNotWhole(f) {
			report.NotWhole++
		}
	}
	if asJSON {
		err = stderrors.Join(err, o.printJSON(report))
	} else {
		o.printLost(report)
	}
	if err != nil || report.NotWhole == 0 {
		return err
	}
	return errors.New(errors.KindCorrupt, "some files are not whole; they stay in dfs pool status --lost until they are "+
		"restored, replaced, removed or given up (see: dfs fsck --help)")
}

func (o *operator) printLost(r lostReport) {
	if len(r.Files) == 0 {
		o.printf("no file has lost data in the pool; for damage in the store, see dfs status\n")
		return
	}
	restored, rewrote, is, are := "restored", "rewrote", "is", "are"
	if r.DryRun {
		restored, rewrote, is, are = "would restore", "would rewrite", "would be", "would be"
	}
	for _, f := range r.Files {
		switch f.Outcome {
		case lost.Restored:
			o.printf("%s %q from %s\n", restored, f.Path, backupOf(f))
		case lost.Rewritten:
			o.printf("%s %q, which was readable\n", rewrote, f.Path)
		case lost.Removed:
			o.printf("%q (inode %d) has been removed\n", f.Path, f.Ino)
		case lost.Beside, lost.Lost: // they follow the count
		}
	}
	o.printf("%d of %d files with lost data %s whole\n", r.Whole, r.Whole+r.NotWhole, are)
	for _, f := range r.Files {
		if !isNotWhole(f) {
			continue
		}
		text := o.plain.Complete(f.Reason)
		if f.Outcome == lost.Beside {
			text = fmt.Sprintf("the version of %s %s beside it as %q, because %s", backupOf(f), is, f.Copy, text)
		}
		if f.Refilled > 0 {
			text += "; " + parse.SizeText(f.Refilled) + " of its lost data are back in the file itself"
		}
		o.printf("not whole: %q (inode %d): %s\n", f.Path, f.Ino, text)
	}
}

func backupOf(f lost.File) string {
	return fmt.Sprintf("backup %d of %s", f.Backup, f.Taken.Local().Format(timeLayout))
}
