package main

import (
	"cmp"
	stderrors "errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"dfs/host/mountpoint"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/fileconn"
	"dfs/posixclient"
)

// Users type /mnt/dfs/photos, as the shell completes it, for the file /photos of dfs. A command takes such a path if the
// mount shows the command's cluster, and dfs has no /mnt/dfs of its own. Otherwise the path stays as it is, and the
// error for a missing file explains that.

// mountedPath is a path of this machine that leads into a dfs mount.
type mountedPath struct {
	mountpoint.Crossing
	inDFS string
}

// parseMountedPath does not accept a path that names a symbolic link to the mount, or that may leave the mount again.
func parseMountedPath(word string) (p mountedPath, ok bool) {
	if p.Crossing, ok = mountpoint.Above(strings.TrimPrefix(word, parse.PathPrefix)); !ok {
		return p, false
	}
	p.inDFS = cmp.Or(strings.TrimSuffix(p.Top(), "/")+p.Inside+p.Rest, "/")
	namesLink := p.Rest == "" && path.Clean(p.Entry) != p.Point
	return p, !namesLink && filepath.IsLocal("."+p.Rest) && p.Top() != p.Point
}

// isMeant reports whether dfs lacks the path itself, and the mount shows the client's files. A mount does not say
// which subtree it shows, but no other directory of a cluster has the same ctime, to the nanosecond.
func (p mountedPath) isMeant(client *posixclient.Client) bool {
	if _, err := client.Lstat(p.Entry); !stderrors.Is(err, os.ErrNotExist) {
		return false
	}
	before, beforeErr := client.Stat(p.Top())
	shown, shownErr := os.Stat(p.Point)
	after, afterErr := client.Stat(p.Top()) // a program may change the directory meanwhile
	if cmp.Or(beforeErr, shownErr, afterErr) != nil {
		return false
	}
	ctime := func(info os.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Ctim.Nano() }
	return ctime(before) <= ctime(shown) && ctime(shown) <= ctime(after)
}

// namesOtherNodes tells a cluster from one that was restored from its backup, and so has the same ctimes.
func (p mountedPath) namesOtherNodes(target *config.Target) bool {
	cluster, _ := splitSource(p.Source)
	addrs, _ := parse.Addresses(cluster)
	if cluster == defaultSource {
		system, err := config.Resolve(config.SystemDir, nil)
		if err != nil { // only root may be able to read it
			return false
		}
		addrs = system.Addrs
	}
	return !slices.ContainsFunc(addrs, func(addr string) bool {
		return slices.ContainsFunc(target.Addrs, func(other string) bool { return parse.SameAddress(addr, other) })
	})
}

// pathFor returns the path of dfs that a word of the command c stands for.
func pathFor(c *cobra.Command, target *config.Target, client *posixclient.Client, word string) string {
	p, ok := parseMountedPath(word)
	// With the mount at /data, a script's second "dfs rm -r /data" must not remove all files.
	removesAll := c.CommandPath() == "dfs rm" && path.Join("/", p.Rest) == "/"
	if !ok || removesAll || p.namesOtherNodes(target) || !p.isMeant(client) {
		return word
	}
	return p.inDFS
}

// pathInCluster is pathFor without a client. The command itself reports a cluster that it cannot reach.
func pathInCluster(c *cobra.Command, target *config.Target, word string) string {
	const dialWait = 10 * time.Second
	if _, ok := parseMountedPath(word); !ok {
		return word
	}
	client, err := dialFiles(c.Context(), target, dialWait, false, fileconn.Unrestricted())
	if err != nil {
		return word
	}
	defer func() { _ = client.Close() }() // it has written nothing
	return pathFor(c, target, client, word)
}

// pathWithoutCluster is for the commands that copy files out of a backup or a disk. The prefix keeps a path as it is.
func pathWithoutCluster(word string) string {
	literal, hasPrefix := strings.CutPrefix(word, parse.PathPrefix)
	if p, ok := parseMountedPath(word); ok && !hasPrefix {
		return p.inDFS
	}
	return literal
}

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
	case "fsck":
		return flag("accept-loss")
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
	if !found || mount.Top() == mount.Point {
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
