package main

import (
	stderrors "errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/backup/archive"
	"dfs/backup/backupset"
	"dfs/backup/target"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
)

// Operands of backup and restore that are valid local paths, but were not meant as such. A remote address is never
// quoted, because it may contain a password.

// commandWords are what people may try as subcommands of dfs backup.
var commandWords = strings.Fields(`add cancel check clean config create delete diff disable enable forget help history
	info init job jobs log logs mount now remove restore resume rm run schedule setup show start stats status stop`)

// refuseNonPaths makes c refuse private keys as arguments, a malformed target, and URLs other than the target.
func refuseNonPaths(c *cobra.Command) *cobra.Command {
	takesCluster := c.Flags().Lookup("cluster") != nil
	takesTarget := c.Name() != "keygen"
	c.Args = cobra.MatchAll(c.Args, func(c *cobra.Command, args []string) error {
		paths := args
		if takesCluster {
			paths = args[len(args)-1:] // the cluster may be a URL
		}
		switch {
		case slices.ContainsFunc(args, archive.HasPrivateKey):
			return usage(c, stderrors.New("an argument is a private key, which belongs in the file after --identity"))
		case slices.ContainsFunc(paths[1:], target.IsURL), !takesTarget && target.IsURL(paths[0]):
			return usage(c, stderrors.New("only a TARGET can be a URL"))
		case takesTarget && paths[0] != "":
			_, err := target.Parse(paths[0])
			return usage(c, err)
		}
		return nil
	})
	return c
}

// addBesideDirectory adds a subcommand whose name may also be a directory with a chain. A call without further
// arguments then backs up into that directory. Flags that both commands define must share their variables.
func addBesideDirectory(parent, sub *cobra.Command) {
	parent.AddCommand(sub)
	if !backupset.HoldsChain(sub.Name()) {
		return
	}
	sub.Flags().AddFlagSet(parent.Flags())
	checkArgs, run := sub.Args, sub.RunE
	sub.Args = cobra.ArbitraryArgs
	sub.RunE = func(c *cobra.Command, args []string) (err error) {
		if len(args) == 0 {
			args, run = []string{c.Name()}, parent.RunE
			err = parent.PreRunE(c, args)
		} else {
			err = checkArgs(c, args)
			c.Flags().Visit(func(f *pflag.Flag) {
				if f == parent.LocalNonPersistentFlags().Lookup(f.Name) {
					err = usage(c, fmt.Errorf("unknown flag: --%s", f.Name))
				}
			})
		}
		if err != nil {
			return err
		}
		return run(c, args)
	}
}

// resemblesSubcommand reports whether a word after dfs backup was probably meant as a subcommand.
func resemblesSubcommand(c *cobra.Command, word string) bool {
	const typoLengthMin = 5 // most shorter names resemble "ls"
	// A name such as "month" stays a directory or a host, although it resembles a newer subcommand.
	guarded := func(subcommand string) bool { return !slices.Contains(commandWords, subcommand) }
	return slices.Contains(commandWords, word) ||
		len(word) >= typoLengthMin && slices.ContainsFunc(c.SuggestionsFor(word), guarded)
}

// checkNewDirectory refuses to create a backup directory whose name was probably meant as a subcommand.
func checkNewDirectory(c *cobra.Command, dir string) error {
	if backupset.IsDirectory(dir) || strings.Contains(dir, "/") || !resemblesSubcommand(c, dir) {
		return nil
	}
	return fmt.Errorf("%q is neither a subcommand nor an existing directory (%s). To create that directory, write ./%s",
		dir, suggest(c, dir), dir)
}

// checkClusterWord refuses dfs backup restore /DIR and the like, unless the word is the name of a host.
func checkClusterWord(c *cobra.Command, args []string) error {
	if len(args) < 2 || !resemblesSubcommand(c, args[0]) {
		return nil
	}
	word := args[0]
	if _, err := parse.Addresses(word); err != nil || len(args) > 2 {
		return unknownCommand(c, word)
	}
	if !isAddressList(word) && !isHost(c, word) {
		return fmt.Errorf("%w (for a host of that name, write -c %s)", unknownCommand(c, word), escape.ShellWord(word))
	}
	return nil
}

// explainRestore makes dfs restore name the commands for single files, if it fails on a TARGET without backups.
func explainRestore(c *cobra.Command) *cobra.Command {
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx := c.Context()
		err := run(c, args)
		isRefused := err != nil && (exitCode(err) == exitFailed || exitCode(err) == exitUsage)
		if !isRefused || mayHoldBackups(args[len(args)-1]) {
			return err
		}
		if len(args) > 1 && !isAddressList(args[0]) {
			c.SetContext(ctx) // the word is probably a snapshot's name, so the advice must not have it as -c
		}
		return fmt.Errorf("%w; dfs restore needs the place of your backups; %s", err, getFilesBack)
	}
	return c
}

// mayHoldBackups is false for a missing path, and for a directory that has no backups.
func mayHoldBackups(path string) bool {
	if path == backupset.Pipe || target.IsURL(path) || backupset.IsRepository(path) || backupset.HoldsChain(path) {
		return true
	}
	info, err := os.Stat(path)
	if err != nil {
		return !os.IsNotExist(err)
	}
	return !info.IsDir()
}
