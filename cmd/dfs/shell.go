package main

import (
	"errors"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"dfs/cmd/dfs/cli/shell"
	"dfs/internal/client/config"
	"dfs/posixclient"
)

func newShellCommand() *cobra.Command {
	return targetCommand("shell", "run file calls interactively: open, read, write, seek, close …",
		`  dfs shell                       # type one call per line
  printf 'open /f rw,creat\nwrite 3 hello\nclose 3\n' | dfs shell`, paths(0), runShell)
}

func runShell(c *cobra.Command, target *config.Target, client *posixclient.Client, _ []string) error {
	console := shell.New(client, c.OutOrStdout())
	console.Translate = func(path string) string { return pathFor(c, target, client, path) }
	run := func() error { return console.RunScript(c.InOrStdin()) }
	if keyboard, ok := c.InOrStdin().(*os.File); ok && term.IsTerminal(int(keyboard.Fd())) {
		state, err := term.MakeRaw(int(keyboard.Fd()))
		if err != nil {
			return err
		}
		defer func() { _ = term.Restore(int(keyboard.Fd()), state) }()
		explain := func(err error) error { return explainMountedPath(c, explainDenied(target, err)) }
		run = func() error { return console.RunTerminal(keyboard, explain) }
	}
	err := untilStopped(c.Context(), run)
	if errors.As(err, new(shell.UsageError)) {
		return usageError{err}
	}
	return err
}
