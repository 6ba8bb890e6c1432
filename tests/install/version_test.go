package install

import (
	"os"
	"strings"
	"testing"

	"dfs/tests/support/tier"
)

const versionProgram = `package main

import "dfs/internal/base/version"

func main() { print(version.Current()) }
`

// TestVersion builds a small program from the files that decide the version, in a repository of its own.
func TestVersion(t *testing.T) {
	tier.Long(t)
	repo := t.TempDir()
	run(t, checkout, "cp", "-r", "--parents", ".gitattributes", "packaging/version.sh", "internal/base/version", "internal/base/errors", repo)
	write(t, repo+"/go.mod", "module dfs\n\ngo 1.26.0\n")
	write(t, repo+"/main.go", versionProgram)
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	// A machine may have changed this default. The other flags stay, so that the builds use Go's cache.
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -buildvcs=auto")
	git := func(args ...string) string {
		return run(t, repo, append([]string{"git", "-c", "user.name=test", "-c", "user.email=test@localhost"}, args...)...)
	}
	commit := func(date string) string {
		t.Setenv("GIT_COMMITTER_DATE", date)
		git("commit", "--quiet", "--allow-empty", "--message", "change")
		return git("rev-parse", "--short", "HEAD")
	}
	setNumber := func(number string) { write(t, repo+"/internal/base/version/buildinfo/number.txt", number+"\n") }
	// expect checks make's version and that of a plain go build, and returns the package's.
	expect := func(dir, want string) string {
		t.Helper()
		binary := t.TempDir() + "/program"
		run(t, dir, "go", "build", "-o", binary, ".")
		if byMake, byGo := run(t, dir, "packaging/version.sh"), run(t, dir, binary); byMake != want || byGo != want {
			t.Errorf("make has version %q and go build %q, want %q", byMake, byGo, want)
		}
		return run(t, dir, "packaging/version.sh", "debian")
	}
	// unpack returns a source archive of HEAD. It lies inside the repository, whose version must not count.
	unpack := func(name string) string {
		run(t, repo, "sh", "-c", "git archive --prefix "+name+"/ HEAD | tar -x")
		return repo + "/" + name
	}

	git("init", "--quiet")
	write(t, repo+"/.git/info/exclude", "/archive\n") // for the go command, an untracked file makes the tree dirty
	setNumber("0.9.0")
	git("add", ".")
	first := commit("2020-01-02T03:04:05Z")
	const released = "0~git20991231.235959.9524aa83" // the form of the packages up to 0.7
	packages := []string{released, expect(repo, "0.9.0+"+first)}
	archive := unpack("archive")
	second := commit("2020-01-03T03:04:05Z")
	if got := expect(archive, "0.9.0+"+first); got != packages[1] {
		t.Errorf("the archive's package has version %s, and the clone's %s", got, packages[1])
	}
	git("tag", "--annotate", "--message", "a tag does not count", "v5.0.0")
	packages = append(packages, expect(repo, "0.9.0+"+second))
	write(t, repo+"/main.go", versionProgram+"\n")
	packages = append(packages, expect(repo, "0.9.0+"+second+"-dirty"))
	for _, number := range []string{"0.9.1", "0.10.0"} {
		setNumber(number)
		git("add", "--update")
		name := commit("2020-01-01T03:04:05Z") // the number counts before the time
		packages = append(packages, expect(unpack(number), number+"+"+name))
	}
	for i := 1; i < len(packages); i++ {
		if out, err := try("/", "dpkg", "--compare-versions", packages[i-1], "lt", packages[i]); err != nil || out != "" {
			t.Errorf("dpkg does not see these versions rise: %s\n%s", strings.Join(packages, " "), out)
		}
	}
}
