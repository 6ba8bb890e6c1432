package verdict

import (
	"fmt"
	"slices"

	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/vocab/quota"
)

const (
	quotaFillingPercent, quotaFullPercent = 90, 99
	// writeStepBytes is the most that a refused write leaves unused.
	writeStepBytes = 256 << 10
)

// quotaLimit is one of the two limits of a quota.
type quotaLimit struct {
	used, limit uint64
	flag        string // of dfs quota set
	text        string // words used and limit
	doubled     string // the value to suggest for the flag
}

func quotaWarnings(f *Figures) (warnings []Warning) {
	const mib = 1 << 20
	for _, q := range f.Quotas {
		size := quotaLimit{used: q.UsedBytes + min(writeStepBytes, q.UsedBytes/4), limit: q.LimitBytes, flag: "size",
			text:    parse.SizeText(q.UsedBytes) + " of " + parse.SizeText(q.LimitBytes),
			doubled: fmt.Sprintf("%dM", (2*max(q.UsedBytes, q.LimitBytes)+mib-1)/mib)}
		files := quotaLimit{used: q.UsedFiles, limit: q.LimitFiles, flag: "files",
			text:    fmt.Sprintf("%d of %d files", q.UsedFiles, q.LimitFiles),
			doubled: fmt.Sprint(2 * max(q.UsedFiles, q.LimitFiles))}
		warnings = slices.Concat(warnings, size.warnings(q, f.Commands), files.warnings(q, f.Commands))
	}
	return warnings
}

func (l quotaLimit) warnings(q quota.Report, dfs Commands) []Warning {
	percent := 100 * float64(l.used) / float64(l.limit)
	if l.limit == 0 || percent < quotaFillingPercent {
		return nil
	}
	kind, state, next := WarnQuotaFilling, "is filling up", "as an admin, run "+dfs.Line("quota ls")
	if percent >= quotaFullPercent {
		kind, state = WarnQuotaFull, "is full"
	}
	var command string
	if q.Path != "" {
		command = dfs.Line(fmt.Sprintf("quota set --%s %s %s", l.flag, l.doubled, escape.ShellWord(q.Path)))
		next = "remove files there, or run " + command
	}
	return []Warning{{Kind: kind, Subject: fmt.Sprintf("%d %s", q.Inode, l.flag), Next: next, Command: command,
		Cause: fmt.Sprintf("a quota %s: %s are used in %s", state, l.text, escape.Name(q.Name()))}}
}
