package main

import (
	stderrors "errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/internal/ops/backup/archive"
	"dfs/internal/ops/backup/backupset"
	"dfs/internal/ops/backup/target"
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

// checkNewDirectory refuses to create a backup directory whose name was probably meant as a subcommand.
func checkNewDirectory(c *cobra.Command, dir string) error {
	const typoLengthMin = 5 // most shorter names resemble "ls"
	// A name such as "month" stays a directory, although it resembles a newer subcommand.
	guarded := func(subcommand string) bool { return !slices.Contains(commandWords, subcommand) }
	switch {
	case backupset.IsDirectory(dir), strings.Contains(dir, "/"):
	case slices.Contains(commandWords, dir),
		len(dir) >= typoLengthMin && slices.ContainsFunc(c.SuggestionsFor(dir), guarded):
		return fmt.Errorf("%q is neither a subcommand nor an existing directory. To create that directory, write ./%s",
			dir, dir)
	}
	return nil
}
