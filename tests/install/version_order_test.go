package install

import (
	"os"
	"strings"
	"testing"

	"dfs/tests/support/machine"
)

// A rebase gives many commits the same second, and the clock of another machine may be behind.
func TestLaterCommitHasAHigherPackageVersion(t *testing.T) {
	machine.Need(t, machine.Program("git"), machine.Program("dpkg"))
	repo := t.TempDir()
	run(t, checkout, "cp", "-r", "--parents", "packaging/version.sh", "internal/base/version/buildinfo", repo)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	run(t, repo, "git", "init", "--quiet")
	run(t, repo, "git", "add", ".")
	const sameSecond = 12 // the count gets a second digit
	var earlier []string
	for second := range strings.FieldsSeq("01 " + strings.Repeat("05 ", sameSecond) + "03 04 05 06") {
		t.Setenv("GIT_COMMITTER_DATE", "2020-01-02T03:04:"+second+"Z")
		run(t, repo, "git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--quiet", "--allow-empty", "-mchange")
		version := run(t, repo, "packaging/version.sh", "debian")
		for _, lower := range earlier {
			if _, err := try("/", "dpkg", "--compare-versions", lower, "lt", version); err != nil {
				t.Errorf("%s does not sort above %s", version, lower)
			}
		}
		number, _, _ := strings.Cut(version, "+")
		earlier = []string{version, number + "+20200102.0304" + second + ".fffffff"} // the form of 0.8, with the highest name
	}
	shallow := t.TempDir()
	run(t, shallow, "git", "clone", "--quiet", "--depth", "1", "file://"+repo, ".")
	if got := run(t, shallow, "packaging/version.sh", "debian"); got != earlier[0] {
		t.Errorf("a shallow clone has the version %s, and a full one %s", got, earlier[0])
	}
}
