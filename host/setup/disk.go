package setup

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"dfs/host/systemd"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/client/config"
)

// IsNode reports whether a configuration directory holds a node's settings.
func IsNode(configDir string) bool {
	c, err := config.Load(configDir)
	return err == nil && c.IsNode()
}

// Rejoin is Join with Replace for a node that has lost its data and kept its configuration. It needs no token.
func Rejoin(ctx context.Context, opt NodeOptions) (*Node, error) {
	s, err := openStaging(opt.ConfigDir)
	if err != nil {
		return nil, err
	}
	defer s.close()
	current, err := config.Load(s.Dir)
	if err != nil {
		return nil, err
	}
	return resumeJoin(ctx, opt, current)
}

// checkSuccessor refuses to restart the node in the place of its former self if the data directory is not fit for that.
func (n *Node) checkSuccessor(opt NodeOptions) error {
	switch {
	case !n.matches(opt):
		return errors.New(errors.KindInvalid, "the flags differ from the settings of node %s, and nothing was changed: "+
			"edit %s, and run dfs join --replace without them", n.ID, n.Config.File())
	case isVault(n.Data), holdsNode(n.Data, n.ID): // the node checks a vault's identity once that is unlocked
		return nil
	}
	return checkUnused(n.Data, true)
}

// AdoptDisk gives the service its data directory if that is the root of an empty file system. Any other directory keeps
// its owner. So the node cannot write to a mount point whose disk is missing.
// It also prepares the service for pool disks that were added to the settings by hand.
func AdoptDisk(ctx context.Context) error {
	c, err := config.Load(config.SystemDir)
	if err != nil || !c.IsNode() {
		return err
	}
	return cmp.Or(adoptDataDisk(ctx, c), nodeOf(c).adoptListedDisks(ctx))
}

func adoptDataDisk(ctx context.Context, c *config.Config) error {
	data, err := filepath.EvalSymlinks(c.ServerValue("data"))
	if err != nil || !isNewDisk(data) {
		return err
	}
	return systemd.GiveDataDir(ctx, data)
}

// isNewDisk compares devices, because inside the unit's sandbox every data directory is a mount point.
func isNewDisk(data string) bool {
	var dir, parent unix.Stat_t
	return unix.Stat(data, &dir) == nil && unix.Stat(filepath.Dir(data), &parent) == nil &&
		dir.Uid == 0 && dir.Dev != parent.Dev && checkUnused(data, false) == nil
}

// checkWritable explains a data directory that the node's user was never given.
func checkWritable(data string) error {
	if err := unix.Access(data, unix.W_OK); os.IsPermission(err) {
		next := cmp.Or(advice.ForClosedParent(data),
			"is the data disk mounted? If the disk is new, run as root: dfs join --replace")
		return errors.New(errors.KindPermission, "this user cannot write to the data directory %s: %s", data, next)
	}
	return nil
}
