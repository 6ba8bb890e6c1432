package command

import (
	"os"
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

func TestCopyContinuesInEachDirection(t *testing.T) {
	c := newCopying(t)
	c.makeTree(c.local + "/tree")
	for _, step := range []struct{ operands, target string }{
		{"LOCAL/tree dfs:/in", c.mnt + "/in"},
		{"dfs:/in dfs:/within", c.mnt + "/within"},
		{"dfs:/within LOCAL/out", c.local + "/out"},
	} {
		c.cp("-aT "+step.operands, 0, "^$")
		c.must(os.Truncate(step.target+"/a", 2))
		c.must(os.Remove(step.target + "/dangling"))
		expect.WriteFile(t, step.target+"/sub/z", "edited")
		c.cp("-auT "+step.operands, 0, "^$")
		c.holds(step.target+"/sub/z", "edited")
		c.holds(step.target+"/a", "first")
		expect.Names(t, step.target, "a", "dangling", "fifo", "nothing", "null", "sub")
	}
	expect.WriteFile(t, c.mnt+"/in/a", "x")
	c.cp("-auT LOCAL/tree dfs:/in", 1, "(?s)/in/a is kept: .*without -u.*1 files or directories")
	c.cp("-T LOCAL/tree/a LOCAL/tree/nothing dfs:/in", 2, "-T takes one FROM")
	c.cp("-uT LOCAL/tree/a dfs:/in", 1, "is a directory")
	c.cp("-u MNT/in/a dfs:/in/a", 1, "are the same file")
}

// On this cluster the command acts as nobody, who cannot open the unfinished copy for writing.
func TestCopyOfAReadOnlyFileContinues(t *testing.T) {
	cluster := harness.Start(t, harness.Options{Nodes: 1})
	c := &copying{t: t, cluster: cluster, mnt: cluster.Mount().Dir, local: t.TempDir()}
	c.must(os.Chmod(c.mnt, 0o777))
	c.must(os.WriteFile(c.local+"/f", []byte("whole"), 0o444))
	c.cp("LOCAL/f dfs:/f", 0, "^$")
	c.must(os.Truncate(c.mnt+"/f", 2))
	c.cp("--update LOCAL/f dfs:/f", 0, "^$")
	c.holds(c.mnt+"/f", "whole")
}
