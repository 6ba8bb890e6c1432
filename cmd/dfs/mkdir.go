package main

import (
	"cmp"
	stderrors "errors"
	"fmt"
	"os"
	"path"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/base/parse"
	"dfs/posixclient"
)

func newMkdirCommand() *cobra.Command {
	var parents bool
	var modeArg, ownerArg string
	example := "  dfs mkdir -p /notes/2026\n  sudo dfs mkdir -p /photos --owner 1000:1000"
	cmd := fileCommand("mkdir DIR", "make a directory", example, paths(1),
		func(c *cobra.Command, client *posixclient.Client, args []string) error {
			mode, err := parse.Mode(modeArg)
			if err != nil {
				return usageError{err}
			}
			if point := mountAbove(args[0]); parents && point != "" {
				if _, err := client.Lstat(point); stderrors.Is(err, os.ErrNotExist) {
					warnOfMountedPath(c, args[0])
				}
			}
			mkdir := func() error {
				if parents {
					return client.MkdirAll(args[0], mode)
				}
				return client.Mkdir(args[0], mode)
			}
			if c.Flags().Changed("owner") {
				return mkdirFor(client, args[0], ownerArg, mkdir)
			}
			return mkdir()
		})
	cmd.Flags().BoolVarP(&parents, "parents", "p", false, "create missing parents; no error if the directory exists")
	cmd.Flags().StringVar(&modeArg, "mode", "0755", "permission bits, octal, before the umask")
	cmd.Flags().StringVar(&ownerArg, "owner", "", "give DIR to `UID:GID`; with -p, also if it exists")
	return cmd
}

// mkdirFor runs mkdir and gives dir to the owner. If that is refused, it removes the new directories.
func mkdirFor(client *posixclient.Client, dir, owner string, mkdir func() error) error {
	uidText, gidText, _ := strings.Cut(owner, ":")
	uid, uidErr := parseOwnerID(uidText)
	gid, gidErr := parseOwnerID(gidText)
	if cmp.Or(uidErr, gidErr) != nil {
		return usageError{fmt.Errorf("--owner %q: write two numbers, as in --owner 1000:1000", owner)}
	}
	var missing []string
	for at := path.Clean("/" + dir); at != "/"; at = path.Dir(at) {
		if _, err := client.Lstat(at); stderrors.Is(err, os.ErrNotExist) {
			missing = append(missing, at)
		}
	}
	if err := mkdir(); err != nil {
		return err
	}
	err := chownDir(client, dir, int(uid), int(gid))
	if !stderrors.Is(err, os.ErrPermission) {
		return err
	}
	for _, made := range missing {
		_ = client.Rmdir(made) // it stays if somebody uses it already
	}
	return fmt.Errorf("%w; only root can give a directory away, so run the command with sudo on a node", err)
}

// chownDir refuses a symbolic link, with which a user could claim another's directory.
func chownDir(client *posixclient.Client, dir string, uid, gid int) (err error) {
	name := cmp.Or(strings.TrimRight(dir, "/"), "/")
	f, err := client.Open(name, os.O_RDONLY|posixclient.OpenDirectory|posixclient.OpenNoFollow, 0)
	if err != nil {
		return err
	}
	defer closing(&err, f.Close)
	return f.Chown(uid, gid)
}
