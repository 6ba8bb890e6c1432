package main

import (
	"fmt"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/ops/snaprestore"
)

// restoreResult is the output of dfs snapshot restore --json.
type restoreResult struct {
	Undo         string `json:"undo_snapshot,omitempty"`
	Finished     bool   `json:"finished"`
	Restored     int    `json:"restored"`
	Removed      int    `json:"removed"`
	Kept         int    `json:"kept"`
	Copied       int    `json:"copied"`
	WrittenBytes uint64 `json:"written_bytes"`
	CopiedBytes  uint64 `json:"copied_bytes"`

	Changes  []restoredPath `json:"changes,omitempty"` // of a dry run
	Failures []restoredPath `json:"failures"`
}

// restoredPath is a change or a failure in a restoreResult.
type restoredPath struct {
	Action snaprestore.Action `json:"action,omitempty"`
	Path   string             `json:"path"`
	// PathBase64 has the exact bytes of a path that is not UTF-8.
	PathBase64 []byte `json:"path_base64,omitempty"`
	Bytes      uint64 `json:"bytes,omitempty"`
	Reason     string `json:"reason,omitempty"`
	Mixed      bool   `json:"mixed,omitempty"`
}

func (p restoredPath) at(path string) restoredPath {
	p.Path = path
	p.PathBase64 = escape.BytesUnlessUTF8(path)
	return p
}

// noteChange lists the changes of a dry run.
func (r *snapshotRestore) noteChange(c snaprestore.Change) {
	if c.IsDir && c.Path != "/" {
		c.Path += "/"
	}
	switch {
	case !r.dryRun:
	case r.asJSON:
		r.result.Changes = append(r.result.Changes, restoredPath{Action: c.Action, Bytes: c.Bytes, Reason: c.Reason}.at(c.Path))
	case c.Action == snaprestore.Copy:
		r.printf("%-7s  %s (%s; %s)\n", c.Action, escape.Name(c.Path), parse.SizeText(c.Bytes), c.Reason)
	default:
		r.printf("%-7s  %s\n", c.Action, escape.Name(c.Path))
	}
}

// finish prints the report of a restore that has ended with err, which may be nil.
func (r *snapshotRestore) finish(report snaprestore.Report, err error) error {
	if !r.asJSON {
		r.printReport(report, err == nil)
	} else if printErr := r.printJSON(r.resultOf(report, err == nil)); err == nil {
		err = printErr
	}
	switch failed := len(report.Failures); {
	case err != nil && !r.dryRun:
		return fmt.Errorf("the restore is not finished, and its last changes may be missing: %w", err)
	case err == nil && failed > 0:
		return errors.New(errors.KindIO, "some paths, %d in all, are not as in the snapshot", failed)
	}
	return err
}

func (r *snapshotRestore) resultOf(report snaprestore.Report, isFinished bool) restoreResult {
	result := r.result
	result.Finished = isFinished
	result.Restored, result.Removed, result.Kept, result.Copied = report.Restored, report.Removed, report.Kept, report.Copied
	result.WrittenBytes, result.CopiedBytes = report.WrittenBytes, report.CopiedBytes
	result.Failures = []restoredPath{}
	for _, f := range report.Failures {
		result.Failures = append(result.Failures, restoredPath{Reason: f.Reason, Mixed: f.Mixed}.at(f.Path))
	}
	return result
}

func (r *snapshotRestore) printReport(report snaprestore.Report, isFinished bool) {
	for _, f := range report.Failures {
		state := "not restored"
		if f.Mixed {
			state = "a mix of both versions"
		}
		r.printf("%s: %s: %s\n", state, escape.Name(f.Path), f.Reason)
	}
	format := "paths restored: %d, removed: %d, kept as newer: %d, failed: %d; %s written\n"
	if r.dryRun {
		format = "paths to restore: %d, to remove: %d, to keep as newer: %d, that would fail: %d; %s to write\n"
	}
	r.printf(format, report.Restored, report.Removed, report.Kept, len(report.Failures), parse.SizeText(report.WrittenBytes))
	if report.Copied > 0 {
		r.printf("copies of pooled files: %d, which take %s\n", report.Copied, parse.SizeText(report.CopiedBytes))
	}
	if r.result.Undo == "" {
		return
	}
	if !isFinished {
		r.printf("to go on, run the command again\n")
	}
	r.printf("to undo it, run: dfs snapshot restore --delete %s %s\n", r.result.Undo, escape.ShellWord(r.path))
	r.printf("when all is well, run: dfs snapshot rm %s\n", r.result.Undo)
}
