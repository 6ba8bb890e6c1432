package main

import (
	stderrors "errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/ops/mountpoint"
)

// Users type /mnt/dfs/photos where a command wants /photos. No command translates that, because dfs may have such a path
// too, and the mount may show another cluster or only one directory. They say what is wrong instead.

// pathsOfDFS returns the words of a command line that may be paths of dfs. err is the command's failure.
func pathsOfDFS(c *cobra.Command, err error) []string {
	args := c.Flags().Args()
	flag := func(name string) []string { return []string{c.Flag(name).Value.String()} }
	name := strings.TrimPrefix(c.CommandPath(), "dfs ")
	if strings.HasPrefix(name, "serve ") {
		return args
	}
	switch name {
	case "ls", "stat", "open", "read", "write", "mkdir", "rm", "mv", "du", "watch", "quota set", "quota rm", "pool keep",
		"snapshot restore", "snapshot undelete":
		return args // their other operands do not begin with a slash
	case "cp":
		return slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !strings.HasPrefix(arg, parse.PathPrefix) })
	case "backup extract":
		return args[1:2]
	case "fsck":
		return flag("accept-loss")
	case "salvage":
		return flag("path")
	case "mount":
		_, subdir := splitSource(args[0])
		return append(flag("subdir"), subdir)
	case "shell":
		if failed, ok := stderrors.AsType[*os.PathError](err); ok {
			return []string{failed.Path}
		}
	}
	return nil
}

// mountAbove returns the point of this machine's dfs mount that a path leads through. It returns "" if there is none,
// or if the mount gives each file the path that it has in dfs, as none:/home at /home does.
func mountAbove(path string) string {
	mount, found := mountpoint.Above(strings.TrimPrefix(path, parse.PathPrefix))
	if _, subdir := splitSource(mount.Source); !found || subdir == mount.Point {
		return ""
	}
	return mount.Point
}

func mountedPathHint(path, point string) string {
	return escape.Sprintf("%q is a path of this machine, in the mount at %s: give the path from the root of dfs, "+
		"without the mount point", path, point)
}

// otherAdvice matches what errors advise for a missing path. Some come as text from a node or a background process.
var otherAdvice = regexp.MustCompile(`[:;] (make it .*dfs mkdir|give a path from the root|(PATH|the path) starts at the root).*`)

// explainMountedPath replaces the advice for a missing path, if the command was given a path through a mount.
func explainMountedPath(c *cobra.Command, err error) error {
	isMissing := errors.Is(err, errors.KindNotExist) || stderrors.Is(err, os.ErrNotExist) || otherAdvice.MatchString(err.Error())
	if !isMissing || exitCode(err) != exitFailed {
		return err
	}
	for _, path := range pathsOfDFS(c, err) {
		if point := mountAbove(path); point != "" {
			return fmt.Errorf("%s; %s", otherAdvice.ReplaceAllString(escape.Error(err), ""), mountedPathHint(path, point))
		}
	}
	return err
}

// warnOfMountedPath is for a command that also succeeds with a path that dfs lacks.
func warnOfMountedPath(c *cobra.Command, path string) {
	if point := mountAbove(path); point != "" {
		c.PrintErrf("dfs: warning: %s, unless you mean a directory of that name inside dfs\n", mountedPathHint(path, point))
	}
}
