// Package buildinfo finds the version of the source that this program was built from.
package buildinfo

import (
	"cmp"
	_ "embed"
	"regexp"
	"runtime/debug"
	"strings"
)

// archiveStamp holds placeholders in a clone. `git archive` replaces them with the commit, its time, its short name,
// and its description by a tag if there is one.
//
//go:embed archive.txt
var archiveStamp string

// Source identifies a source tree.
type Source struct {
	Version string // a tag or a short commit name, with -dirty for a changed tree; "unknown" if nothing records it
	Commit  string // the full name; "" if it is not known
}

// Read returns the source of this program. linked is the version that the linker has set, or "".
func Read(linked string) Source {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return choose(linked, archiveStamp, info)
}

// choose prefers the archive's stamp to the go command's, which describes any repository around the unpacked archive.
func choose(linked, stamp string, info *debug.BuildInfo) Source {
	source := cmp.Or(fromArchive(stamp), fromGoCommand(info))
	source.Version = cmp.Or(linked, source.Version, "unknown")
	return source
}

func fromArchive(stamp string) Source {
	fields := strings.Fields(stamp)
	if len(fields) < 3 || strings.HasPrefix(stamp, "$") {
		return Source{}
	}
	return Source{Version: fields[len(fields)-1], Commit: fields[0]}
}

// pseudoVersion matches the version that the go command makes up for a commit without a tag.
var pseudoVersion = regexp.MustCompile(`\d{14}-[0-9a-f]{12}$`)

func fromGoCommand(info *debug.BuildInfo) Source {
	settings := map[string]string{}
	for _, setting := range info.Settings {
		settings[setting.Key] = setting.Value
	}
	source := Source{Version: strings.TrimSuffix(info.Main.Version, "+dirty"), Commit: settings["vcs.revision"]}
	if !strings.HasPrefix(source.Version, "v") || pseudoVersion.MatchString(source.Version) {
		source.Version = source.Commit[:min(7, len(source.Commit))]
	}
	if settings["vcs.modified"] == "true" && source.Version != "" {
		source.Version += "-dirty"
	}
	return source
}
