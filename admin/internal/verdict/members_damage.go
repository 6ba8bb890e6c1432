package verdict

import (
	"fmt"
	"slices"
	"strings"

	"dfs/fs/layout"
	"dfs/wal"
)

// namedInodesMax bounds the inodes in one command.
const namedInodesMax = 10

// storeDamage returns the fault for blocks of the present file system of which no member has a good copy.
func storeDamage(f *Figures) []Warning {
	lost := map[wal.Addr]bool{}
	for _, n := range f.Members.Replying() {
		for _, block := range n.Details.LostBlocks {
			lost[block] = true
		}
	}
	if len(lost) == 0 {
		return nil
	}
	dfs := f.Commands
	steps := []string{
		"run " + dfs.Line("fsck --repair") + ", which names each damaged PATH",
		"get its missing files back with " + dfs.Line("snapshot restore --only-missing NAME PATH") +
			", from a snapshot that passes " + dfs.Line("fsck --snapshot NAME"),
		"without one, run dfs backup mount TARGET DIR, and beside it cp -anT DIR/BACKUP/PATH MOUNT/PATH",
	}
	if find := findCommand(lost); find != "" {
		steps = append(steps, "if "+find+" names a file, copy a good version over it")
	}
	steps = append(steps, "look in lost+found for newer versions of those files",
		"then run "+dfs.Line("scrub")+", and check the store's disk (dmesg)")
	return []Warning{{Kind: FaultStoreDamage, Next: strings.Join(steps, "; "),
		Cause: fmt.Sprintf("the store has damaged blocks without a good copy (at least %d), "+
			"so some files or directories cannot be read", len(lost))}}
}

// findCommand returns a command that names the regular files with these blocks, or "" if no file can have any.
// fsck does not name those files, because it reads no file data.
func findCommand(blocks map[wal.Addr]bool) string {
	var inodes []uint64
	for block := range blocks {
		if layout.KindOfVDisk(block.VDisk) == layout.VDiskInode {
			inodes = append(inodes, block.VDisk)
		}
	}
	slices.Sort(inodes)
	inodes = slices.Compact(inodes)
	var tests []string
	for _, ino := range inodes[:min(len(inodes), namedInodesMax)] {
		tests = append(tests, fmt.Sprint("-type f -inum ", ino))
	}
	if len(tests) == 0 {
		return ""
	}
	return "find MOUNT " + strings.Join(tests, " -o ")
}
