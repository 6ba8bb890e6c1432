package layout

import (
	"testing"

	"dfs/internal/vocab/quota"
	hexfile "dfs/tests/support/golden"
)

func TestLabelledInode(t *testing.T) {
	in := &Inode{Ino: 20, Mode: modeDir, Quota: quota.Label{Within: 17, Limit: quota.Amount{Blocks: 5, Files: 6}, Walk: 7}}
	in.NewDir(17, 1)
	hexfile.Check(t, "inode-v2.hex", in.Encode()[:headerSize])
	if got, err := DecodeInode(in.Ino, in.Encode()); err != nil || got.Quota != in.Quota {
		t.Errorf("got %+v, %v", got, err)
	}
	in.Quota.Limit.Files = -1
	if _, err := DecodeInode(in.Ino, in.Encode()); err == nil {
		t.Error("a negative limit was accepted")
	}
}
