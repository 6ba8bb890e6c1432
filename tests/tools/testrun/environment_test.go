package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dfs/tests/support/machine"
	"dfs/tests/support/smalldisk"
	"dfs/tests/support/tier"
)

func TestInterruptEndsTheTests(t *testing.T) {
	tier.Slow(t)
	var out strings.Builder
	r := &runner{scratch: newScratch(t), report: newReport(&out), logs: t.TempDir()}
	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		for ctx.Err() == nil {
			if _, err := os.Stat(filepath.Join(r.scratch.dir, "started")); err == nil {
				interrupt()
			}
			time.Sleep(20 * time.Millisecond)
		}
	}()
	err := r.run(ctx, modes["short"], []string{"./testdata/hanging"})
	interrupt()
	if !errors.Is(err, context.Canceled) || len(r.report.failures) > 0 {
		t.Errorf("the run ended with %v, and reported:\n%s", err, out.String())
	}
	must(t, r.scratch.close())
	requireGone(t, r.scratch)
}

func TestTemporaryFilesAvoidATmpfs(t *testing.T) {
	tmpfs := smalldisk.New(t, "1m")
	if isTmpfs("/var/tmp") {
		machine.LeaveOut(t, "needs /var/tmp on a disk")
	}
	t.Setenv("TMPDIR", tmpfs)
	if dir := diskForTemporaryFiles(); dir != "/var/tmp" {
		t.Errorf("the tests' files go to %s", dir)
	}
}

func TestLogsOfRootGoToTheOwnerOfTheTree(t *testing.T) {
	machine.Need(t, machine.Root)
	const owner = 1234
	t.Chdir(t.TempDir())
	must(t, os.Chown(".", owner, owner))
	logs := logDir("test")
	log, err := keepLog(logs, inconclusiveRun{testID: testID{"dfs/fs", "TestA"}})
	must(t, err)
	giveToOwnerOfTree(logs)
	for _, path := range []string{"out", logs, log} {
		var info syscall.Stat_t
		if err := syscall.Stat(path, &info); err != nil || info.Uid != owner {
			t.Errorf("%s belongs to %d (%v)", path, info.Uid, err)
		}
	}
}

func TestLongRunSaysThatItNeedsHistory(t *testing.T) {
	machine.Need(t, machine.Program("git"))
	tree := t.TempDir()
	for _, file := range []string{"scripts/test.sh", "scripts/history.sh", "tests/harness/release.go"} {
		must(t, os.MkdirAll(filepath.Join(tree, filepath.Dir(file)), 0o755))
		must(t, exec.Command("cp", filepath.Join("../../..", file), filepath.Join(tree, file)).Run())
	}
	refuses := func(advice string) {
		t.Helper()
		out, err := exec.Command(filepath.Join(tree, "scripts/test.sh"), "long").CombinedOutput()
		if err == nil || !strings.Contains(string(out), advice) {
			t.Errorf("the long run ended with %v and %q, want the advice %q", err, out, advice)
		}
	}
	refuses("run them in a git clone")
	must(t, exec.Command("git", "init", "--quiet", tree).Run())
	refuses("git fetch --unshallow")
}
