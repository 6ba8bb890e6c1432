package repair

import (
	"reflect"
	"testing"

	"dfs/admin"
	"dfs/fs/fsck"
	"dfs/fs/layout"
	"dfs/pool/slot"
	"dfs/wal"
)

// Inode 7 waits for a later round. Inode 8 is in no loss, as with a released node that has found too many.
func TestBlocksToZero(t *testing.T) {
	later := []wal.Span{{VDisk: 7, Block: 3, Count: 1}}
	got := blocksToZero(&admin.FsckReport{
		Losses: []fsck.Loss{{Kind: fsck.LostData, Ino: 7, Blocks: later},
			{Kind: fsck.UnreachableData, Ino: 6}},
		Repairs: []fsck.Repair{{Action: fsck.AdjustLinks, Ino: 5}, {Action: fsck.ClearPointers, Ino: 9},
			{Action: fsck.PunchLost, Ino: 8, Slot: slot.Info{Owner: slot.Owner{Ino: 8, Piece: 1}, Mask: 0b110}}},
	})
	want := map[uint64][]wal.Span{7: later, 8: {{VDisk: 8, Block: 65, Count: 2}}, 9: {{VDisk: 9, Count: layout.DataBlocksMax}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
