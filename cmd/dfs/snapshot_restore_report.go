package main

import (
	"cmp"
	"fmt"
	"slices"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/quota"
	"dfs/recovery/snaprestore"
)

// keptShownMax is how many kept paths the text of a report names.
const keptShownMax = 10

// restoreResult is the output of dfs snapshot restore --json.
type restoreResult struct {
	Undo         string `json:"undo_snapshot,omitempty"`
	Finished     bool   `json:"finished"`
	Refusal      string `json:"refusal,omitempty"` // why the restore did not begin
	Restored     int    `json:"restored"`
	BroughtBack  int    `json:"brought_back"` // the part of Restored that has replaced nothing
	Replaced     int    `json:"replaced"`     // the rest of it
	Skipped      int    `json:"skipped"`      // the failures that are as they were
	Removed      int    `json:"removed"`
	Kept         int    `json:"kept"`
	Copied       int    `json:"copied"`
	WrittenBytes uint64 `json:"written_bytes"`
	CopiedBytes  uint64 `json:"copied_bytes"`

	Changes  []restoredPath `json:"changes,omitempty"` // of a dry run
	Failures []restoredPath `json:"failures"`

	ReplacedPaths []restoredPath `json:"replaced_paths,omitempty"`
	MovedPaths    []restoredPath `json:"moved_paths,omitempty"` // that are not among the replaced ones
	KeptPaths     []restoredPath `json:"kept_paths,omitempty"`
	MissingQuotas []missingQuota `json:"missing_quotas,omitempty"`

	// Of an undelete: the snapshot that it has chosen, and how many removed paths only others have.
	Snapshot      string         `json:"snapshot,omitempty"`
	OtherRemoved  int            `json:"other_removed,omitempty"`
	OtherRemovals []otherRemoval `json:"other_removals,omitempty"`
	MovedOut      int            `json:"moved_out,omitempty"` // see snaprestore.Removals
	MovedByCopy   int            `json:"moved_by_copy,omitempty"`
	TakenPaths    []takenPath    `json:"taken_paths,omitempty"`
}

// missingQuota is a quota that has ended with its directory. A limit of 0 is none.
type missingQuota struct {
	restoredPath
	LimitBytes int64 `json:"limit_bytes"`
	LimitFiles int64 `json:"limit_files"`
}

// restoredPath is a change or a failure in a restoreResult.
type restoredPath struct {
	Action snaprestore.Action `json:"action,omitempty"`
	Path   string             `json:"path"`
	// PathBase64 has the exact bytes of a path that is not UTF-8.
	PathBase64 []byte `json:"path_base64,omitempty"`
	From       string `json:"from,omitempty"` // the present path of a file that moves back
	FromBase64 []byte `json:"from_base64,omitempty"`
	Bytes      uint64 `json:"bytes,omitempty"`
	Reason     string `json:"reason,omitempty"`
	Mixed      bool   `json:"mixed,omitempty"`
	LacksData  bool   `json:"lacks_data,omitempty"`

	Replaces       bool `json:"replaces,omitempty"`
	OnlyAttributes bool `json:"only_attributes,omitempty"`
}

func (p restoredPath) at(path string) restoredPath {
	p.Path = path
	p.PathBase64 = escape.BytesUnlessUTF8(path)
	return p
}

// text returns the path for people.
func (p restoredPath) text() string {
	text := escape.Name(p.Path)
	if p.From != "" {
		text += fmt.Sprintf(" (moved back from %s)", escape.Name(p.From))
	}
	if p.Action == snaprestore.Copy {
		text += fmt.Sprintf(" (%s; %s)", parse.SizeText(p.Bytes), p.Reason)
	}
	if p.OnlyAttributes {
		text += " (only its attributes)"
	}
	return text
}

// noteChange remembers the replaced, the moved and the kept paths, and lists the changes of a dry run.
func (r *snapshotRestore) noteChange(c snaprestore.Change) {
	if c.IsDir && c.Path != "/" {
		c.Path += "/"
	}
	change := restoredPath{Action: c.Action, Bytes: c.Bytes, Reason: c.Reason, Replaces: c.Replaces,
		OnlyAttributes: c.OnlyAttributes, From: c.From, FromBase64: escape.BytesUnlessUTF8(c.From)}.at(c.Path)
	verb := string(c.Action)
	isRenamedDir := c.Action == snaprestore.Remove && !r.delete // nothing else is removed then
	switch {
	case c.Replaces:
		verb = "replace"
		r.result.ReplacedPaths = append(r.result.ReplacedPaths, change)
	case c.From != "" || isRenamedDir:
		r.result.MovedPaths = append(r.result.MovedPaths, change)
	case c.Action == snaprestore.Keep:
		r.result.KeptPaths = append(r.result.KeptPaths, change)
	}
	switch {
	case !r.dryRun:
	case r.asJSON:
		r.result.Changes = append(r.result.Changes, change)
	default:
		r.printf("%-7s  %s\n", verb, change.text())
	}
}

// finish prints the report of a restore that has ended with err, which may be nil.
func (r *snapshotRestore) finish(report snaprestore.Report, err error) error {
	if printErr := r.print(report, err == nil); err == nil {
		err = printErr
	}
	switch failed := len(report.Failures); {
	case err != nil && !r.dryRun:
		return fmt.Errorf("the restore is not finished, and its last changes may be missing: %w", err)
	case err == nil && failed > 0:
		return errors.New(errors.KindIO, "some paths, %d in all, are not as in the snapshot, or not whole", failed)
	}
	return err
}

func (r *snapshotRestore) print(report snaprestore.Report, isFinished bool) error {
	byPath := func(a, b restoredPath) int { return cmp.Compare(a.Path, b.Path) }
	slices.SortFunc(r.result.ReplacedPaths, byPath)
	slices.SortFunc(r.result.MovedPaths, byPath)
	slices.SortFunc(r.result.KeptPaths, byPath)
	if r.asJSON {
		return r.printJSON(r.resultOf(report, isFinished))
	}
	r.printReport(report, isFinished)
	return nil
}

func (r *snapshotRestore) resultOf(report snaprestore.Report, isFinished bool) restoreResult {
	result := r.result
	result.Finished = isFinished
	result.Restored, result.Removed, result.Kept, result.Copied = report.Restored, report.Removed, report.Kept, report.Copied
	result.WrittenBytes, result.CopiedBytes = report.WrittenBytes, report.CopiedBytes
	result.BroughtBack, result.Replaced, result.Skipped = report.BroughtBack(), report.Replaced, report.Skipped
	for _, q := range report.MissingQuotas {
		result.MissingQuotas = append(result.MissingQuotas, missingQuota{restoredPath: restoredPath{}.at(q.Path),
			LimitBytes: q.Limit.Blocks * quota.BlockSize, LimitFiles: q.Limit.Files})
	}
	result.Failures = []restoredPath{}
	for _, f := range report.Failures {
		failure := restoredPath{Reason: f.Reason, Mixed: f.Mixed, LacksData: f.LacksData}
		result.Failures = append(result.Failures, failure.at(f.Path))
	}
	return result
}

func (r *snapshotRestore) printReport(report snaprestore.Report, isFinished bool) {
	if !r.dryRun { // which has listed them
		r.printPaths()
	}
	for _, f := range report.Failures {
		state := "skipped"
		if f.Mixed {
			state = "a mix of both versions"
		} else if f.LacksData {
			state = "not whole"
		}
		r.printf("%s: %s: %s\n", state, escape.Name(f.Path), f.Reason)
	}
	format := "paths brought back: %d, replaced: %d, removed: %d, kept as newer: %d, skipped: %d; %s written\n"
	if r.dryRun {
		format = "paths to bring back: %d, to replace: %d, to remove: %d, to keep as newer: %d, to skip: %d; %s to write\n"
	}
	r.printf(format, report.BroughtBack(), report.Replaced, report.Removed, report.Kept, report.Skipped,
		parse.SizeText(report.WrittenBytes))
	if report.Copied > 0 {
		r.printf("copies of pooled files: %d, which take %s\n", report.Copied, parse.SizeText(report.CopiedBytes))
	}
	r.printAdvice(report, isFinished)
}

func (r *snapshotRestore) printPaths() {
	for _, p := range r.result.MovedPaths {
		if p.Action == snaprestore.Remove {
			r.printf("removed: %s (moved back to its old name)\n", p.text())
		} else {
			r.printf("brought back: %s\n", p.text())
		}
	}
	for _, p := range r.result.ReplacedPaths {
		r.printf("replaced: %s\n", p.text())
	}
	for i, p := range r.result.KeptPaths {
		if i == keptShownMax {
			r.printf("kept as newer: %d more, which --dry-run lists\n", len(r.result.KeptPaths)-i)
			break
		}
		r.printf("kept as newer: %s\n", p.text())
	}
}

func (r *snapshotRestore) printAdvice(report snaprestore.Report, isFinished bool) {
	if report.Replaced > 0 && r.dryRun && !r.delete {
		r.printf("to bring back the missing paths and replace none, add --only-missing\n")
	}
	if isFinished {
		r.printLeftOut()
	} else if !r.dryRun {
		r.printf("to go on, run the command again\n")
	}
	if undo := r.result.Undo; undo != "" {
		if report.Replaced > 0 {
			r.printf("the replaced versions are in .dfs/snapshots/%s, below the root of a mount\n", undo)
		}
		r.printf("to undo it, run: dfs snapshot restore --delete %s %s\n", undo, escape.ShellWord(r.path))
		r.printf("that snapshot expires with the weekly ones; to free its space now, run: dfs snapshot rm %s\n", undo)
	}
	for _, q := range report.MissingQuotas {
		r.printf("a directory lacks the quota that it had; to set that, run: dfs quota set %s%s\n",
			escape.ShellWord(q.Path), quotaFlags(q.Limit))
	}
}

// quotaFlags returns the flags of dfs quota set that give exactly this limit, each after a space.
func quotaFlags(limit quota.Amount) (flags string) {
	if limit.Blocks > 0 {
		size, units := limit.Blocks*(quota.BlockSize/1024), "KMGT"
		for size%1024 == 0 && len(units) > 1 {
			size /= 1024
			units = units[1:]
		}
		flags = fmt.Sprintf(" --size %d%c", size, units[0])
	}
	if limit.Files > 0 {
		flags += fmt.Sprintf(" --files %d", limit.Files)
	}
	return flags
}
