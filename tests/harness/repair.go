package harness

import (
	stderrors "errors"
	"os/exec"
)

// StartWith starts the node with these flags in place of its earlier --bootstrap or --join, now and from now on.
func (n *Node) StartWith(args ...string) {
	n.cluster.t.Helper()
	n.args = args
	n.Start()
}

// Exit runs dfs with args. It returns the exit code, and standard output and standard error together.
func (c *Cluster) Exit(args ...string) (code int, output string) {
	c.t.Helper()
	output, err := c.TryBoth(args...)
	if exit, ok := stderrors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode(), output
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return 0, output
}
