package layout

import (
	"bytes"
	"encoding/binary"
	"syscall"

	"dfs/fs/internal/correction"
	"dfs/internal/base/errors"
	"dfs/internal/vocab/quota"
	"dfs/pool/filemap"
	"dfs/wal"
)

const (
	// invalidFieldsMax is how many fields may be invalid by themselves. A block with more is garbage, whose owner and
	// permissions must not be believed.
	invalidFieldsMax = 2
	// unknownLinks replaces an invalid link count until the next check has counted the names. It is high, so that no
	// unlink frees the inode meanwhile.
	unknownLinks = 1 << 30
)

func (in inodeChecker) Recognize(block correction.Block, hints correction.Hints) bool {
	*in.Inode = readHeader(block)
	version := binary.LittleEndian.Uint16(block[4:])
	foreign, misnumbered := string(block[:4]) != inodeMagic, in.Ino != hints.Ino
	invalid := countTrue(foreign, misnumbered, version == 0 || version > inodeVersionLabelled, in.Flags&^flagsKnown != 0,
		!validType(in.Mode), in.Nlink > LinkMax, in.Size > MaxFileSize, usedBytes(block[labelEnd:headerSize]) > 0)
	for _, t := range in.times() {
		if t.Nsec >= 1e9 {
			t.Nsec = 0
			invalid++
		}
	}
	if version != inodeVersion {
		in.Quota = labelFields(block)
	}
	in.Flags &= flagsKnown
	in.Mode = in.likelyType(block, hints) | in.Mode&0o7777
	return invalid <= invalidFieldsMax && !(foreign && misnumbered)
}

// typeFit says how well an inode's other fields go with a type.
type typeFit int

const (
	impossible typeFit = iota
	possible
	typical
)

// likelyType chooses between the types in the mode and in the directory entry. The mode wins a tie.
func (in *Inode) likelyType(block []byte, hints correction.Hints) uint32 {
	stated := in.Mode & syscall.S_IFMT
	switch {
	case hints.Ino == RootIno:
		return modeDir
	case stated == hints.Type && validType(stated):
		return stated
	case countTrue(stated == modeDir, in.Parent != 0, in.Dir.Seed != 0) >= 2:
		return modeDir
	case in.fit(block, hints.Type) > in.fit(block, stated):
		return hints.Type
	case in.fit(block, stated) == impossible:
		return syscall.S_IFREG
	}
	return stated
}

// fit judges a type for an inode that is no directory.
func (in *Inode) fit(block []byte, typ uint32) typeFit {
	hasContents := in.Size > 0 || in.Flags&FlagInline != 0
	switch typ {
	case syscall.S_IFREG:
		return possible
	case syscall.S_IFLNK:
		inline := block[headerSize:][:min(inlineLength(block), BodySize)]
		if in.Size == 0 || in.Size > SymlinkMax {
			return impossible
		}
		if in.Mode&0o7777 == 0o777 && !bytes.ContainsAny(inline, "\x00\n") {
			return typical
		}
	case syscall.S_IFCHR, syscall.S_IFBLK, syscall.S_IFIFO, syscall.S_IFSOCK:
		if hasContents {
			return impossible
		}
		if isDevice := typ == syscall.S_IFCHR || typ == syscall.S_IFBLK; isDevice == (in.Rdev != 0) {
			return typical
		}
		return possible
	}
	return impossible
}

// inodeCorrection is one run of inodeChecker.Correct.
type inodeCorrection struct {
	*Inode
	disk      correction.VDisk
	inlineLen uint64 // as the block states it
	body      []byte // the bytes between the header and the attributes
	put       map[uint64][]byte
	kept      map[uint64]bool // the blocks in use, without a regular file's data and map
}

func (in inodeChecker) Correct(block correction.Block, hints correction.Hints,
	disk correction.VDisk) (correction.Changes, error) {
	if !in.Recognize(block, hints) {
		return correction.Changes{}, corruptInode(hints.Ino, "too many fields are invalid")
	}
	in.Ino = hints.Ino
	c := inodeCorrection{Inode: in.Inode, disk: disk, inlineLen: uint64(inlineLength(block)),
		put: map[uint64][]byte{}, kept: map[uint64]bool{}}
	c.attributes(block)
	c.links(hints)
	if err := c.contents(); err != nil {
		return correction.Changes{}, err
	}
	c.label()
	if in.Flags&FlagClient != 0 && CheckClient(in.Inode) != nil {
		in.Flags &^= FlagClient // the thin client finds its session gone
	}
	changes := c.countBlocks()
	if err := in.validate(in.Ino); err != nil {
		return changes, errors.New(errors.KindCorrupt, "no valid correction was found: %v", err)
	}
	return changes, nil
}

func (c *inodeCorrection) setFlag(flag Flags, on bool) {
	c.Flags &^= flag
	if on {
		c.Flags |= flag
	}
}

// links makes the link count and FlagOrphan agree. It takes two witnesses to declare an inode unlinked.
func (c *inodeCorrection) links(hints correction.Hints) {
	c.setUnlinked(c.Ino != RootIno && countTrue(c.Nlink == 0, c.Flags&FlagOrphan != 0, hints.Unlinked) >= 2)
}

func (c *inodeCorrection) setUnlinked(unlinked bool) {
	c.setFlag(FlagOrphan, unlinked)
	if unlinked {
		c.Nlink = 0
	} else if c.Nlink == 0 || c.Nlink > LinkMax {
		c.Nlink = unknownLinks
	}
}

func (c *inodeCorrection) contents() error {
	if !c.IsRegular() {
		c.setTruncating(false)
	}
	if c.IsDir() {
		return c.directory()
	}
	c.Dir, c.Parent = DirHeader{}, 0
	switch {
	case c.IsRegular():
		return c.file()
	case c.IsSymlink():
		return c.symlink()
	}
	c.Size = 0
	c.setFlag(FlagInline, false)
	return nil
}

// label removes an invalid limit, and what such an inode cannot have.
func (c *inodeCorrection) label() {
	for _, limit := range []*int64{&c.Quota.Limit.Blocks, &c.Quota.Limit.Files} {
		if *limit < 0 || *limit > quota.LimitMax {
			*limit = 0
		}
	}
	if !c.IsDir() {
		c.Quota = quota.Label{Within: c.Quota.Within}
	}
	if c.Ino == RootIno {
		c.Quota.Within = 0
	}
}

// countBlocks sets the inode's counts, and frees the blocks for which it has no use.
func (c *inodeCorrection) countBlocks() correction.Changes {
	c.Blocks, c.Pooled, c.MapPages = uint64(len(c.kept)), 0, 0
	hasData, rest := c.IsRegular() && c.Flags&FlagInline == 0, c.disk.Present
	if hasData {
		c.Pooled, c.MapPages = c.disk.Pooled, c.mapPages()
		c.Blocks += c.data().Count() + c.Pooled + c.MapPages
		rest = rest.Within(DataBlocksMax, wal.BlocksMax)
	}
	c.setFlag(FlagMapped, c.MapPages > 0)
	changes := correction.Changes{Put: c.put}
	for block := range rest.All {
		if inUse := c.kept[block] || hasData && filemap.IsPage(block); !inUse {
			changes.Free.Add(block)
		}
	}
	return changes
}

func (c *inodeCorrection) data() correction.Runs { return c.disk.Present.Within(0, DataBlocksMax) }

func (c *inodeCorrection) mapPages() uint64 {
	return c.disk.Present.Within(filemap.Base, filemap.Base+filemap.PagesMax).Count()
}
