package workload

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
)

func treeRows(source func() (*Tree, error)) Group {
	with := func(run func(*Trial, *Tree) (float64, error)) func(*Trial) (float64, error) {
		return func(t *Trial) (float64, error) {
			tree, err := source()
			if err != nil {
				return 0, err
			}
			return run(t, tree)
		}
	}
	return Group{
		{Name: "unpack", Title: "unpack a source tree", Unit: Seconds, Run: with(unpack)},
		{Name: "grep", Title: "grep -r in the tree", Unit: Seconds, Cold: true, Needs: "unpack", Run: with(grep)},
		{Name: "gitadd", Title: "git add and commit", Unit: Seconds, Needs: "unpack", After: "grep", Run: with(gitAdd)},
		{Name: "gitstatus", Title: "git status", Unit: Seconds, Needs: "gitadd", Run: gitStatus},
		{Name: "rm", Title: "rm -rf of the tree", Unit: Seconds, Needs: "unpack", After: "gitstatus", Run: removeTree},
	}
}

func unpack(t *Trial, tree *Tree) (float64, error) {
	if _, err := tree.archive.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	cmd := t.command("tar", append([]string{"-xf", "-"}, tree.flags...)...)
	cmd.Stdin = tree.archive
	return t.TimeDurable(func() error {
		_, err := output(cmd)
		return err
	})
}

// grep counts the matches in each file, because -l would stop reading a file at its first match.
func grep(t *Trial, tree *Tree) (float64, error) {
	var out []byte
	seconds, err := t.Time(func() (err error) {
		out, err = t.Output("grep", "-rcaF", needle, treeRoot)
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
			return nil // no file matches
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	files := bytes.Count(out, []byte("\n"))
	if matches := files - bytes.Count(out, []byte(":0\n")); files != tree.files || matches != tree.matches {
		return 0, fmt.Errorf("grep matched %d of %d files, want %d of %d", matches, files, tree.matches, tree.files)
	}
	return seconds, nil
}

// gitArgs turns off git's automatic maintenance, which would go on in the background after a commit.
func gitArgs(args ...string) []string {
	return slices.Concat([]string{"-C", treeRoot, "--git-dir=.git", "-c", "gc.auto=0", "-c", "maintenance.auto=false",
		"-c", "user.name=bench", "-c", "user.email=bench@example.invalid"}, args)
}

func gitAdd(t *Trial, tree *Tree) (float64, error) {
	if _, err := t.Output("git", "init", "-q", treeRoot); err != nil {
		return 0, err
	}
	seconds, err := t.TimeDurable(func() error {
		if _, err := t.Output("git", gitArgs("add", "--all", "--force")...); err != nil {
			return err
		}
		_, err := t.Output("git", gitArgs("commit", "-q", "-m", "all files")...)
		return err
	})
	if err != nil {
		return 0, err
	}
	return seconds, t.ExpectLines(tree.files, "git", gitArgs("ls-files")...)
}

func gitStatus(t *Trial) (float64, error) {
	return t.Time(func() error { return t.ExpectLines(0, "git", gitArgs("status", "--porcelain")...) })
}

func removeTree(t *Trial) (float64, error) {
	return t.TimeDurable(func() error { return t.ExpectLines(0, "rm", "-rf", treeRoot) })
}
