package buildinfo

import (
	"regexp"
	"runtime/debug"
	"testing"
)

func TestChoose(t *testing.T) {
	const (
		commit   = "0123456789abcdef0123456789abcdef01234567"
		archived = "fedcba9876543210fedcba9876543210fedcba98"
		clone    = "$Format:%H %ct %h$\n"
	)
	for name, c := range map[string]struct {
		linked, stamp, revision, modified string
		want                              Source
	}{
		"make":                   {"1.2.0+01234567", clone, commit, "false", Source{"1.2.0+01234567", commit}},
		"make VERSION=mine":      {"mine", clone, "", "", Source{"1.2.0+mine", ""}},
		"make VERSION=my.build":  {"my.build", clone, "", "", Source{"1.2.0+my.build", ""}},
		"go build":               {"", clone, commit, "false", Source{"1.2.0+0123456", commit}},
		"go build, changed tree": {"", clone, commit, "true", Source{"1.2.0+0123456-dirty", commit}},
		"archive":                {"", archived + " 1767323045 fedcba9\n", "", "", Source{"1.2.0+fedcba9", archived}},
		"archive in a clone":     {"", archived + " 1767323045 fedcba9\n", commit, "true", Source{"1.2.0+fedcba9", archived}},
		"copy without git":       {"", clone, "", "", Source{"1.2.0", ""}},
	} {
		info := &debug.BuildInfo{Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: c.revision}, {Key: "vcs.modified", Value: c.modified}}}
		if got := choose("1.2.0", c.linked, c.stamp, info); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// packaging/version.sh puts the number into the package's version as it is.
func TestNumber(t *testing.T) {
	if !regexp.MustCompile(`^\d+\.\d+\.\d+\n$`).MatchString(number) {
		t.Errorf("number.txt has %q, want one line such as 1.2.0", number)
	}
}
