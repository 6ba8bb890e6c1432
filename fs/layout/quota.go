package layout

import (
	"encoding/binary"

	"dfs/internal/vocab/quota"
)

// An inode with a quota label has version 2, so that older binaries ask for an upgrade. The label is four u64: the tree
// around the inode, the limits on blocks and on files, and the mark of a walk.
const (
	inodeVersionLabelled = 2
	labelAt, labelEnd    = 192, 224
)

func putLabel(block []byte, l quota.Label) {
	if l == (quota.Label{}) {
		return
	}
	binary.LittleEndian.PutUint16(block[4:], inodeVersionLabelled)
	for i, v := range [...]uint64{l.Within, uint64(l.Limit.Blocks), uint64(l.Limit.Files), l.Walk} {
		binary.LittleEndian.PutUint64(block[labelAt+8*i:], v)
	}
}

// readLabel returns the label, and the offset of the reserved bytes.
func readLabel(block []byte) (l quota.Label, reserved int) {
	if binary.LittleEndian.Uint16(block[4:]) != inodeVersionLabelled {
		return l, labelAt
	}
	return labelFields(block), labelEnd
}

func labelFields(block []byte) quota.Label {
	field := func(i int) uint64 { return binary.LittleEndian.Uint64(block[labelAt+8*i:]) }
	limit := quota.Amount{Blocks: int64(field(1)), Files: int64(field(2))}
	return quota.Label{Within: field(0), Limit: limit, Walk: field(3)}
}

// Tree returns the quota tree that is charged for the inode, or 0.
func (in *Inode) Tree() uint64 { return in.Quota.Tree(in.Ino) }

// Charge returns the inode's part in the ledger of quotas. in may be nil. The inode's own block
// counts and map pages do not, so a move to the pool changes nothing.
func (in *Inode) Charge() quota.Inode {
	if in == nil {
		return quota.Inode{}
	}
	label := in.Quota
	if in.Nlink == 0 { // a quota ends with the name of its directory
		label = quota.Label{Within: label.Within}
	}
	return quota.Inode{Label: label, Use: quota.Amount{Blocks: int64(1 + in.Blocks - in.MapPages), Files: 1}}
}
