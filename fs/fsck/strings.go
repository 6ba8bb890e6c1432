package fsck

import (
	"bytes"
	"strings"

	"dfs/fs/internal/correction"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// findNULs reports the NUL bytes in the strings of an inode's block. No system call can pass such a string.
func (c *checker) findNULs(in *layout.Inode) {
	if in.IsSymlink() {
		c.checkTarget(in.Ino, in.Inline)
	}
	for _, name := range in.XattrNames() {
		if strings.Contains(name, "\x00") {
			c.problem(BadString, in.Ino, "the name of the extended attribute %q has a NUL byte", name)
			c.repairs.add(Repair{Action: ReplaceNULs, Ino: in.Ino, Name: name})
		}
	}
}

func (c *checker) checkTarget(ino uint64, target []byte) {
	if bytes.IndexByte(target, 0) >= 0 {
		c.problem(BadString, ino, "the target of the symbolic link has a NUL byte")
		c.repairs.add(Repair{Action: ReplaceNULs, Ino: ino})
	}
}

// checkTargetBlock checks a target that does not fit into its link's inode.
func (c *checker) checkTargetBlock(n *node) error {
	data, _, err := c.r.Read(c.ctx, wal.Span{VDisk: n.ino, Count: 1})
	if errors.Is(err, errors.KindCorrupt) {
		c.fault(BadBlock, n, "block 0: %v", err)
		return nil
	}
	if err != nil {
		return err
	}
	if length := correction.TargetLength(n.size, data[:layout.SymlinkMax]); length != n.size {
		c.fault(BadInode, n, "its size is %d, but its target has %d bytes", n.size, length)
	}
	c.checkTarget(n.ino, data[:n.size])
	return nil
}
