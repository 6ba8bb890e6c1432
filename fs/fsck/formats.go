package fsck

import (
	"dfs/fs/internal/correction"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
)

// unknownFormat takes note of an unknown version or flag in a structure that has no checksum. That is damage, unless the
// superblock announces a new format.
func (c *checker) unknownFormat() { c.repairs.unsafe = c.repairs.unsafe || c.hasNewFeature }

// super checks the superblock.
func (c *checker) super() error {
	data, err := c.readBlock(layout.SuperAddr())
	if errors.Is(err, errors.KindCorrupt) { // reported where the blocks are counted
		c.repairs.add(Repair{Action: RewriteSuper})
		return nil
	} else if err != nil {
		return err
	}
	var corrected layout.Super
	if err := corrected.Correct(data); err != nil {
		c.problem(BadSuper, 0, "%v", err)
		c.repairs.unsafe = true
		return nil
	}
	c.hasNewFeature = corrected.FeaturesOptional != 0
	switch s, err := layout.DecodeSuper(data); {
	case err != nil:
		c.problem(BadSuper, 0, "it is damaged or missing")
	case !s.RootMade:
		c.problem(BadSuper, 0, "it says that the root has not been made")
	default:
		return nil
	}
	c.repairs.add(Repair{Action: RewriteSuper})
	return nil
}

// dueRepairs leaves alone what this binary cannot judge.
func (c *checker) dueRepairs() []Repair {
	if c.repairs.unsafe {
		c.rep.Skipped = append(c.rep.Skipped, "what a newer dfs or an unfinished restore has written, so nothing can be repaired")
	}
	if foreign := len(c.repairs.lists[RewriteSuper]) > 0 && c.rep.Dirs+c.rep.Files == 0; foreign {
		return nil
	}
	return c.repairs.next()
}

// undecodable takes note of an inode that its decoder has refused.
func (c *checker) undecodable(ino uint64, data []byte, cause error) {
	c.problem(BadInode, ino, "%v", cause)
	c.nodes.add(node{ino: ino, state: damaged})
	var in layout.Inode
	recognized := in.Checker().Recognize(data, correction.Hints{Ino: ino})
	if isUnknown, usesReserved := in.Checker().UnknownFormat(data); in.Ino == ino && isUnknown {
		c.unknownFormat()
		c.repairs.unsafe = c.repairs.unsafe || usesReserved
	}
	if recognized && (in.Ino == ino || !c.isCopy(&in)) {
		c.node(ino).state |= faulty
	} else {
		c.repairs.add(Repair{Action: Salvage, Ino: ino})
	}
}

// isCopy reports whether a block with another inode's number is that inode, written to the wrong place.
func (c *checker) isCopy(in *layout.Inode) bool {
	if in.Ino > layout.MaxIno {
		return false
	}
	original, err := c.readInode(in.Ino)
	return err == nil && original.Btime == in.Btime
}
