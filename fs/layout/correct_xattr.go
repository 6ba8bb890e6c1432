package layout

import (
	"bytes"
	"slices"
)

// attributes divides the block's body, and keeps the attributes that are whole.
func (c *inodeCorrection) attributes(block []byte) {
	area := c.xattrArea(block)
	c.body = block[headerSize : BlockSize-len(area)]
	list, whole := splitXattrs(area)
	if !whole {
		list = searchXattrs(area)
	}
	list = slices.DeleteFunc(list, func(x xattrView) bool { return x.spilled() && !c.fillsSlot(x) })
	names, claims := map[string]bool{}, map[uint16]int{}
	for _, x := range list {
		if x.spilled() {
			claims[x.slot()]++
		}
	}
	for _, x := range list {
		if disputed := x.spilled() && claims[x.slot()] > 1; !disputed && !names[string(x.name())] {
			names[string(x.name())] = true
			c.xattrBytes = append(c.xattrBytes, x...)
		}
	}
	c.XattrBlocks(func(first, count uint64) {
		for i := range count {
			c.kept[first+i] = true
		}
	})
}

// fillsSlot reports whether a spilled value's slot has exactly the blocks that the value needs.
func (c *inodeCorrection) fillsSlot(x xattrView) bool {
	present := c.disk.Present.Within(x.firstBlock(), x.firstBlock()+XattrSlotBlocks)
	return present.Count() == x.blocks() && present.End() == x.firstBlock()+x.blocks()
}

// xattrArea finds the attributes. They begin with the first byte after the inline data that is not zero, if a second
// field confirms where that data ends.
func (c *inodeCorrection) xattrArea(block []byte) []byte {
	stated, inlineLen := xattrLength(block), c.Size
	if c.Flags&FlagInline == 0 {
		inlineLen = 0
	} else if c.IsDir() {
		inlineLen = c.Dir.LiveBytes
	}
	if inlineLen == c.inlineLen && inlineLen <= BodySize {
		rest := block[headerSize+inlineLen:]
		found := bytes.TrimLeft(rest, "\x00")
		if _, whole := splitXattrs(found); whole || stated > len(rest) {
			return found
		}
	}
	if stated > BodySize {
		return nil
	}
	return block[BlockSize-stated:]
}

// splitXattrs returns the attributes of an area, and whether they fill it.
func splitXattrs(area []byte) (list []xattrView, whole bool) {
	for x := xattrAt(area); x != nil; x = xattrAt(area) {
		list = append(list, x)
		area = area[len(x):]
	}
	return list, len(area) == 0
}

// searchXattrs finds attributes by the namespaces of their names. An attribute's lengths are believed if it ends where
// the next one begins. File capabilities are left out, because the bytes of a user's value could pass for them.
func searchXattrs(area []byte) (list []xattrView) {
	for len(area) > 0 {
		x := xattrAt(area)
		delimited := x != nil && beginsXattr(x) && (len(x) == len(area) || beginsXattr(area[len(x):]))
		if !delimited || string(x.name()) == "security.capability" {
			area = area[1:]
			continue
		}
		list = append(list, x)
		area = area[len(x):]
	}
	return list
}

func beginsXattr(b []byte) bool {
	return slices.ContainsFunc([]string{"user.", "system.", "security.", "trusted."}, func(namespace string) bool {
		return len(b) > xattrHeader && bytes.HasPrefix(b[xattrHeader:], []byte(namespace))
	})
}
