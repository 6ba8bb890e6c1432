package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/base/parse"
	"dfs/posixclient"
	"dfs/share/copytree"
)

func newCpCommand() *cobra.Command {
	var opt copytree.Options
	cmd := fileCommand("cp FROM… TO", "copy files; paths in the cluster begin with dfs:",
		"  dfs cp backup.tar notes.txt dfs:/backups/\n  dfs cp dfs:/backups/backup.tar .\n  dfs cp -a ./site dfs:/www\n"+
			"  dfs cp -auT ./films dfs:/films    # repeat it to continue",
		operands{least: 2, variadic: true, local: true},
		func(c *cobra.Command, client *posixclient.Client, args []string) error {
			if opt.NoTargetDirectory && len(args) > 2 {
				return usageError{fmt.Errorf("-T takes one FROM, not %d; leave it out to copy into a directory", len(args)-1)}
			}
			paths := make([]copytree.Path, len(args))
			for i, arg := range args {
				paths[i] = copytree.Path{FS: copytree.Local(), Name: arg}
				if name, ok := strings.CutPrefix(arg, parse.PathPrefix); ok {
					paths[i] = copytree.Path{FS: copytree.Cluster(client), Name: cmp.Or(name, "/")}
				}
			}
			opt.Messages = c.ErrOrStderr()
			last := len(paths) - 1
			return copytree.Copy(c.Context(), paths[:last], paths[last], opt)
		})
	cmd.Long = `Copy files into the cluster, out of it or within it. Paths in the cluster begin with dfs:.
If TO is a directory, each FROM is copied into it. Otherwise, or with -T, there must be one FROM, and TO names
the copy. Existing files are replaced, and sparse files stay sparse.

With -u and -T, the same command continues an interrupted copy. A file that was cut short is copied again.

Without -r, symbolic links are followed. With -r, links, FIFOs, sockets and devices are recreated.
A file that cannot be copied is reported, the rest is copied, and the exit code is 1.
A file is not copied onto itself, nor a directory into itself.`
	flags := cmd.Flags()
	flags.BoolVarP(&opt.Recursive, "recursive", "r", false, "copy directories recursively, and keep links and special files")
	flags.BoolVarP(&opt.Recursive, "Recursive", "R", false, "the same as -r")
	_ = flags.MarkHidden("Recursive") // the flag exists
	flags.BoolVarP(&opt.Preserve, "preserve", "p", false, "keep mode, ACLs, times and, where permitted, the owner")
	flags.BoolVarP(&opt.Archive, "archive", "a", false, "-r and -p, and keep hard links and extended attributes")
	flags.BoolVarP(&opt.Update, "update", "u", false, "copy only files that are missing, older or cut short at the target")
	flags.BoolVarP(&opt.NoTargetDirectory, "no-target-directory", "T", false, "TO names the copy, even if it is a directory")
	return cmd
}
