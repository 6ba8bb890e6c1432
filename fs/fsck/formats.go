package fsck

import (
	"encoding/binary"

	"dfs/fs/internal/correction"
	"dfs/fs/layout"
	"dfs/internal/base/errors"
	"dfs/wal"
)

// format is a version or a set of flags that this binary does not know, in one kind of structure.
type format struct {
	structure string
	number    uint32
}

// formats tells a newer format from a damaged version or flag, in the structures that have no checksum.
type formats struct {
	announced bool                // the superblock has an optional feature that this binary does not know
	first     map[format]wal.Addr // where each was seen first
}

// unknownFormat takes a format for real if the superblock announces one, or if a second block has it too.
func (c *checker) unknownFormat(f format, at wal.Addr) {
	first, seen := c.formats.first[f]
	if c.formats.announced || seen && first != at {
		c.repairs.unsafe = true
	} else if !seen {
		c.formats.first[f] = at
	}
}

// versionOf returns the version of a structure that begins with a magic of four bytes.
func versionOf(data []byte) uint32 { return uint32(binary.LittleEndian.Uint16(data[4:])) }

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
	c.formats.announced = corrected.FeaturesOptional != 0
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
	recognized := in.Recognize(data, correction.Hints{Ino: ino})
	if number, usesReserved := in.UnknownFormat(data); in.Ino == ino && number != 0 {
		c.unknownFormat(format{"inode", number}, layout.InodeAddr(ino))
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
