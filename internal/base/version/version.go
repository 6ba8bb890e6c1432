// Package version names this build and its peers, for messages and for the announcements of nodes and sessions.
package version

import (
	"cmp"

	"dfs/internal/base/version/buildinfo"
)

// firstRelease is the only release that does not announce its version.
const firstRelease = "0978fdd"

// linked is set by the linker in a build by make.
var linked string

// Source identifies the source of this build.
func Source() buildinfo.Source { return buildinfo.Read(linked) }

// Current returns the version of this build.
func Current() string { return Source().Version }

// OfPeer returns the version of a node or session that has announced the given one, or none.
func OfPeer(announced string) string { return cmp.Or(announced, firstRelease) }
