package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestChoose(t *testing.T) {
	const (
		commit   = "0123456789abcdef0123456789abcdef01234567"
		archived = "fedcba9876543210fedcba9876543210fedcba98"
		clone    = "$Format:%H %ct %h %(describe)$\n"
		pseudo   = "v0.0.0-20260102030405-0123456789ab"
	)
	for name, c := range map[string]struct {
		linked, stamp, module, revision, modified string
		want                                      Source
	}{
		"make":                   {"v1.2.0-3-g0123456", clone, pseudo, commit, "false", Source{"v1.2.0-3-g0123456", commit}},
		"go build":               {"", clone, pseudo, commit, "false", Source{"0123456", commit}},
		"go build, changed tree": {"", clone, pseudo + "+dirty", commit, "true", Source{"0123456-dirty", commit}},
		"go build at a tag":      {"", clone, "v1.2.0", commit, "false", Source{"v1.2.0", commit}},
		"archive":                {"", archived + " 1767323045 fedcba9 \n", "(devel)", "", "", Source{"fedcba9", archived}},
		"archive of a tag":       {"", archived + " 1767323045 fedcba9 v1.2.0\n", "(devel)", "", "", Source{"v1.2.0", archived}},
		"archive in a clone":     {"", archived + " 1767323045 fedcba9 \n", pseudo, commit, "true", Source{"fedcba9", archived}},
		"copy without git":       {"", clone, "(devel)", "", "", Source{"unknown", ""}},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.module}, Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: c.revision}, {Key: "vcs.modified", Value: c.modified}}}
		if got := choose(c.linked, c.stamp, info); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
