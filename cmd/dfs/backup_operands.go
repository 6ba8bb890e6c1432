package main

import (
	stderrors "errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/ops/backup/archive"
)

// Operands of backup and restore that are valid local paths, but were not meant as such. A remote address is never
// quoted, because it may contain a password.

var (
	urlOperand    = regexp.MustCompile(`^[^/]+://`)
	remoteOperand = regexp.MustCompile(`^([^/]*:|\\\\)`) // as for scp, or a Windows share

	// commandWords are what people may try as subcommands of dfs backup.
	commandWords = strings.Fields(`add cancel check clean config create delete diff disable enable forget help history
		info init job jobs log logs mount now remove restore resume rm run schedule setup show start stats status stop`)
)

const remoteRemedy = "mount the remote storage and give its path, or give - and use a pipe"

// refuseNonPaths makes c refuse private keys and URLs as arguments.
func refuseNonPaths(c *cobra.Command) *cobra.Command {
	c.Args = cobra.MatchAll(c.Args, func(c *cobra.Command, args []string) error {
		paths := args
		if c.Flags().Lookup("cluster") != nil {
			paths = args[len(args)-1:] // the cluster may be a URL
		}
		switch {
		case slices.ContainsFunc(args, archive.HasPrivateKey):
			return usage(c, stderrors.New("an argument is a private key, which belongs in the file after --identity"))
		case slices.ContainsFunc(paths, urlOperand.MatchString):
			return usage(c, stderrors.New("a URL is not supported: "+remoteRemedy))
		}
		return nil
	})
	return c
}

// checkNewDirectory refuses to create a backup directory whose name probably means something else.
func checkNewDirectory(c *cobra.Command, dir string) error {
	const typoLengthMin = 5 // most shorter names resemble "ls"
	switch {
	case isDirectory(dir):
	case remoteOperand.MatchString(dir):
		return stderrors.New("DIR looks like an address on another machine: " + remoteRemedy +
			". For a local directory of that name, put ./ before it")
	case strings.HasPrefix(dir, "~/"):
		return stderrors.New("no shell has expanded the ~ in DIR: give the full path")
	case strings.Contains(dir, "/"):
	case slices.Contains(commandWords, dir), len(dir) >= typoLengthMin && len(c.SuggestionsFor(dir)) > 0:
		return fmt.Errorf("%q is neither a subcommand nor an existing directory. To create that directory, write ./%s",
			dir, dir)
	}
	return nil
}
