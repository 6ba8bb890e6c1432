package doctor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"dfs/host/setup"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/manual"
	"dfs/internal/client/config"
	"dfs/internal/space/diskspace"
)

// checkStoreFailed reports a member's disk that the other checks could not measure, or would wait for.
func checkStoreFailed(c check, configured *config.Config) bool {
	fault := (&setup.StoreDisk{Config: configured}).Fault()
	if fault != nil {
		c.add(Problem, fault.Cause, fault.Next)
	}
	return fault != nil
}

// checkDataDir measures the directory that has the data, and reports whether that is encrypted. It does not look into
// a locked one. dir may be empty.
func checkDataDir(ctx context.Context, c check, dir string, isConfigured bool) (isVault bool) {
	if dir == "" {
		checkDisk(ctx, c, dir)
		return false
	}
	state, err := vault.At(dir).State()
	switch {
	case errors.Is(err, errors.KindInvalid):
		c.add(Problem, err.Error(), "do that, and run dfs doctor again")
	case state == vault.Locked && isConfigured:
		c.add(Problem, "the store in "+dir+" is locked", "start this node and another member, or run: dfs unlock")
	case state == vault.Locked:
		c.add(Problem, dir+" is locked", "run: dfs unlock "+escape.ShellWord(dir))
	case state == vault.Unlocked:
		checkDisk(ctx, c, vault.At(dir).Inner())
	case !isConfigured || checkHoldsNode(c, dir): // checkDisk reports a directory that cannot be inspected
		checkDisk(ctx, c, dir)
	}
	return state.IsEncrypted()
}

// checkHoldsNode returns false if a configured node's directory lacks the node. That is what a mount point looks like
// without its disk, and a measurement would be of the disk below. Other failures are left to checkDisk.
func checkHoldsNode(c check, dir string) bool {
	entries, err := os.ReadDir(dir)
	if slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == "node.json" }) {
		return true
	}
	if unmounted := fstab.Review(fstab.SystemFile, dir); unmounted != nil && !os.IsPermission(err) {
		c.add(Problem, "the data directory "+dir+" is not mounted: "+unmounted.Cause,
			"start the node after you have run: "+unmounted.Command)
		return false
	}
	if err != nil {
		return true
	}
	steps := manual.Place{Guide: "recovery.md", Section: "Put a new disk in the same machine"}
	c.add(Problem, "the data directory "+dir+" holds no node: its disk is not mounted, or is new",
		"mount the disk and start the node; only if the old disk is gone, see "+steps.String()+
			", or for a single box with a pool: dfs node adopt --help")
	return false
}

// rewriteInPlace is a shell command that replaces each data file of a device directory with a copy that is overwritten
// in place. It takes the device's lock, so it refuses a running node.
const rewriteInPlace = `env -C %s flock --verbose -n lock sh -ec 'trap "rm -f copy" EXIT; chattr -c .; chattr +C .; ` +
	`for f in *.data; do cp -p --reflink=never $f copy; sync copy; mv copy $f; done; sync .'`

// checkCopyOnWrite reports data files that btrfs copies on write. Only an empty file can be switched, so a node cannot
// change the files of an earlier release or of a copied directory.
func checkCopyOnWrite(c check, dir string) {
	blocks := filepath.Join(dir, "blocks")
	files, _ := os.ReadDir(blocks) // checkDisk reports a directory that cannot be used
	if slices.ContainsFunc(files, func(e os.DirEntry) bool {
		copies, _ := diskspace.CopiesOnWrite(filepath.Join(blocks, e.Name()))
		return copies && filepath.Ext(e.Name()) == ".data"
	}) {
		c.add(Warning, "the block files in "+dir+" are copy-on-write on btrfs, so overwrites can fill the disk and stop the node",
			"if the disk has no room for a second copy, see dfs node replace --help; otherwise stop the node and run as root: "+
				fmt.Sprintf(rewriteInPlace, escape.ShellWord(blocks)))
	}
}
