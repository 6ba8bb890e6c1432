// Command dfs is the whole of dfs in one binary: the node (dfs server), the
// mount (dfs mount, dfs umount), a cluster on one machine to try it (dfs dev),
// the file commands (dfs open, read, write, ls …) and the operator's commands
// (dfs status, node, fsck, scrub, compare). This package holds flags, logging,
// signals and wiring, nothing else.
//
// Exit codes: 0 done; 1 failed; 2 wrong usage; 3 the cluster did not answer in time;
// 4 the cluster is degraded or full (dfs status --check).
package main

import (
	"context"
	stderrors "errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"dfs/internal/base/errors"
	"dfs/internal/base/version"
)

// Exit codes.
const (
	exitFailed      = 1
	exitUsage       = 2
	exitUnavailable = 3
	exitDegraded    = 4
)

// usageError marks an error of the command line itself.
type usageError struct{ error }

// degradedError marks a failed health check.
type degradedError struct{ error }

func main() {
	if len(os.Args) > 1 && os.Args[1] == guardCommand {
		runGuard()
		return
	}
	if len(os.Args) == 3 && os.Args[1] == replayCommand {
		runReplayHelper(os.Args[2])
		return
	}
	if len(os.Args) == 5 && os.Args[1] == standbyCommand {
		runStandby(os.Args[2], os.Args[3], os.Args[4])
		return
	}
	hideSecretArguments()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if c, err := commandFor(filepath.Base(os.Args[0])).ExecuteContextC(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "dfs: %s\n", errorText(c, explainMountedPath(c, err)))
		os.Exit(exitCode(err))
	}
}

func exitCode(err error) int {
	var usage usageError
	var degraded degradedError
	var child *childError
	switch {
	case stderrors.As(err, &degraded):
		return exitDegraded
	case stderrors.As(err, &usage):
		return exitUsage
	case stderrors.As(err, &child):
		return child.code
	}
	switch errors.KindOf(err) {
	case errors.KindTimeout, errors.KindUnavailable:
		return exitUnavailable
	}
	return exitFailed
}

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:          "dfs",
		Short:        "a distributed file system that every mount sees alike",
		Long:         rootHelp,
		SilenceUsage: true, SilenceErrors: true,
		Version: version.Source().Version,
		Args:    noArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	root.SetFlagErrorFunc(explainFlagError)
	addCommands(root)
	addAliases(root)
	addHelp(root)
	guardDataFlags(root)
	return root
}

// noArgs, exactArgs, rangeArgs and leastArgs check the number of arguments.
func noArgs(c *cobra.Command, args []string) error {
	if len(args) > 0 && c.HasSubCommands() {
		return unknownCommand(c, args[0])
	}
	return exactArgs(0)(c, args)
}

func exactArgs(n int) cobra.PositionalArgs { return rangeArgs(n, n) }

func rangeArgs(least, most int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) > most {
			return tooManyArguments(c)
		}
		return leastArgs(least)(c, args)
	}
}

func leastArgs(n int) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < n {
			return withExample(c, "an argument is missing")
		}
		return nil
	}
}

func usage(c *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	return usageError{fmt.Errorf("%w; usage: %s (see: %s --help)", err, omitCluster(c, c.UseLine()), c.CommandPath())}
}
