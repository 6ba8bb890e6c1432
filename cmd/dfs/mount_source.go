package main

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"dfs/internal/auth/pki"
)

// defaultSource stands for the cluster that a command without addresses uses. A line of fstab cannot leave its source out.
const defaultSource = "none"

// sourceWithPath matches CLUSTER:/PATH. Neither the scheme dfs:// nor a bare ":/" after an address begins a path.
var sourceWithPath = regexp.MustCompile(`(?s)^(.*?):(/[^/,].*)$`)

// resolveSource sets what is mounted: the cluster, the directory in it, and the source that the mount table shows.
func (f *mountFlags) resolveSource(cmd *cobra.Command, args []string) error {
	c := &f.config
	if len(args) == 2 {
		c.Source = args[0]
		cluster, subdir := splitSource(args[0])
		if subdir != "" && c.Subdir != "" && path.Clean(subdir) != path.Join("/", c.Subdir) {
			return usageError{fmt.Errorf("both the source %q and subdir %q name a directory: give one", args[0], c.Subdir)}
		}
		c.Subdir, args = cmp.Or(subdir, c.Subdir), []string{cluster, args[1]}
		if cluster == defaultSource {
			args = args[1:]
		}
	}
	c.Subdir = path.Join("/", c.Subdir)
	if c.Tree == "." || c.Tree == ".." || strings.Contains(c.Tree, "/") || len(c.Tree) > unix.NAME_MAX {
		return usageError{fmt.Errorf("tree-name %q is not a file name, such as .snap", c.Tree)}
	}
	c.Thin = f.via != ""
	typed, err := f.resolveTarget(cmd, args)
	if f.remount { // it connects to nothing, but it must keep the flags that the role implies
		if err == nil {
			_ = f.applyRole() // a role without access implies none
		}
		return nil
	}
	if err != nil {
		return err
	}
	if inDFS := path.Clean(pathInCluster(cmd, c.Target, c.Subdir)); inDFS != c.Subdir {
		typed, _ = splitSource(cmp.Or(c.Source, typed))
		c.Subdir = inDFS
		c.Source = ""
	}
	if c.Source == "" {
		if c.Source = cmp.Or(typed, strings.Join(c.Target.Addrs, ",")); c.Subdir != "/" {
			c.Source += ":" + c.Subdir
		}
	}
	return f.applyRole()
}

// splitSource separates a source into the cluster and the directory. The directory is "" if the source names none.
func splitSource(source string) (cluster, subdir string) {
	if parts := sourceWithPath.FindStringSubmatch(source); parts != nil {
		return cmp.Or(parts[1], defaultSource), parts[2]
	}
	if source == defaultSource+":/" || source == ":/" {
		return defaultSource, ""
	}
	return source, ""
}

// resolveTarget sets the nodes to connect to. It returns their addresses as a flag or the environment gave them.
func (f *mountFlags) resolveTarget(cmd *cobra.Command, args []string) (typed string, err error) {
	if f.via == "" || f.via == viaSource {
		typed, _ = presetCluster(cmd)
		addrs, _, err := splitCluster(cmd, args, 1) // at boot, the name may not resolve yet
		if err == nil {
			f.config.Target, err = resolveTarget(cmd, addrs)
		}
		return typed, err
	}
	addrs, err := clusterAddrs(f.via)
	if err == nil {
		f.config.Target, err = resolveTarget(cmd, addrs)
	}
	return f.via, err
}

// applyRole chooses the kind of mount that the certificate allows.
func (f *mountFlags) applyRole() error {
	c := &f.config
	if c.Target.Config == nil {
		return nil
	}
	switch id := c.Target.Credentials.Identity(); id.Role {
	case pki.RoleMonitor, pki.RoleStorage, pki.RoleShare:
		return fmt.Errorf("the certificate of %s in %s gives no access to files: "+
			"log in with a token from dfs token create --role mount, or --role client", id, c.Target.Config.Dir)
	case pki.RoleClient:
		c.Thin = true
		c.Flags |= (unix.MS_NOSUID | unix.MS_NODEV) &^ f.waived
		if id.ReadOnly {
			c.Flags |= unix.MS_RDONLY
		}
	default:
		c.TrueIDs = true
	}
	return nil
}
