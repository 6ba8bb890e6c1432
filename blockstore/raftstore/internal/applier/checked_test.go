package applier

import (
	"testing"

	"dfs/blockstore"
	"dfs/wal"
)

// TestCheckedRecordsAreForgotten: a record counts as verified only at its address in memory, and only until its
// proposal ends.
func TestCheckedRecordsAreForgotten(t *testing.T) {
	var c checkedRecords
	rec := (&wal.Record{Ranges: []wal.Range{{Data: make([]byte, wal.BlockSize)}}}).AppendTo(make([]byte, blockstore.CommandOverheadMax))
	cmd := blockstore.Command{Kind: blockstore.CmdWrite, Writer: 1, Seq: 1, Room: rec, Record: rec[blockstore.CommandOverheadMax:]}
	c.note(&cmd)()
	if len(c.entries) != 0 {
		t.Fatal("a record that nobody checked is noted")
	}
	if err := cmd.Validate(); err != nil {
		t.Fatal(err)
	}
	forget := c.note(&cmd)
	applied := func(encoded []byte) bool {
		got, err := blockstore.DecodeCommand(encoded)
		if err != nil {
			t.Fatal(err)
		}
		c.adopt(&got)
		_, ok := got.Checked()
		return ok
	}
	entry := cmd.Encode()
	if !applied(entry) || applied(append([]byte(nil), entry...)) {
		t.Fatal("checked for other bytes than those that were")
	}
	forget()
	if applied(entry) || len(c.entries) != 0 {
		t.Fatal("not forgotten")
	}
}
