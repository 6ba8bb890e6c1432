// Package buildinfo finds the version of the source that this program was built from.
package buildinfo

import (
	"cmp"
	_ "embed"
	"fmt"
	"runtime/debug"
	"strings"
)

// number is the version of the release that this source is, or leads to. It is a file, because a clone may have no tags.
//
//go:embed number.txt
var number string

// archiveStamp holds placeholders in a clone. `git archive` replaces them with the commit, its time and its short name.
//
//go:embed archive.txt
var archiveStamp string

// Source identifies a source tree.
type Source struct {
	Version string // as 0.8.0+abc1234, with -dirty for a changed tree; only the number if nothing records the commit
	Commit  string // the full name; "" if it is not known
}

// Read returns the source of this program. linked is the version that the linker has set, or "".
func Read(linked string) Source {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return choose(strings.TrimSpace(number), linked, archiveStamp, info)
}

// revision is a commit. The short name ends in -dirty for a changed tree.
type revision struct{ full, short string }

// choose prefers the archive's stamp to the go command's, which describes any repository around the unpacked archive.
func choose(number, linked, stamp string, info *debug.BuildInfo) Source {
	commit := cmp.Or(fromArchive(stamp), fromGoCommand(info))
	version := number
	if commit.short != "" {
		version += "+" + commit.short
	}
	if _, err := fmt.Sscanf(linked, "%d.%d", new(int), new(int)); linked != "" && err != nil { // its peers need the number
		linked = number + "+" + linked
	}
	return Source{Version: cmp.Or(linked, version), Commit: commit.full}
}

func fromArchive(stamp string) revision {
	fields := strings.Fields(stamp)
	if len(fields) != 3 || strings.HasPrefix(stamp, "$") {
		return revision{}
	}
	return revision{full: fields[0], short: fields[2]}
}

func fromGoCommand(info *debug.BuildInfo) revision {
	settings := map[string]string{}
	for _, setting := range info.Settings {
		settings[setting.Key] = setting.Value
	}
	full := settings["vcs.revision"]
	commit := revision{full: full, short: full[:min(7, len(full))]}
	if settings["vcs.modified"] == "true" && full != "" {
		commit.short += "-dirty"
	}
	return commit
}
