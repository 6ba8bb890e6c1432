package raftnet

import (
	"testing"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/pool/table"
	"dfs/wal"
)

func TestFindDamage(t *testing.T) {
	command := func(c blockstore.Command) raft.Log { return raft.Log{Data: c.Encode()} }
	record := &wal.Record{Ranges: []wal.Range{{Data: []byte("some bytes")}}}
	members := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a:1"}}})
	for name, c := range map[string]struct {
		entry     raft.Log
		unguarded int // bytes at the end that no checksum covers
	}{
		"write":   {entry: command(blockstore.Command{Kind: blockstore.CmdWrite, Writer: 1, Seq: 1, Record: record.AppendTo(nil)})},
		"epoch":   {entry: command(blockstore.Command{Kind: blockstore.CmdBeginEpoch, Epoch: 1})},
		"newer":   {entry: command(blockstore.Command{Kind: 200})},
		"pool":    {entry: command(blockstore.Command{Kind: blockstore.CmdChangePool, Record: table.Encode(table.CloseSegment(1))})},
		"catalog": {entry: command(blockstore.CatalogCommand(blockstore.CatalogOp{Action: blockstore.CatalogPut, Key: "k"})), unguarded: 5},
		"members": {entry: raft.Log{Type: raft.LogConfiguration, Data: members}, unguarded: len(members) - 1},
	} {
		l := &c.entry
		l.Index, l.Term = 8, 3
		req := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 5, PrevLogTerm: 2,
			Entries: []*raft.Log{{Index: 6, Term: 2}, {Index: 7, Term: 3, Type: raft.LogNoop}, l}}
		if _, err := findDamage(req); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		each := func(field string, bits int, flip func(bit int)) {
			for bit := range bits {
				flip(bit)
				if index, _ := findDamage(req); index != 8 {
					t.Errorf("%s: bit %d of the %s passes", name, bit, field)
				}
				flip(bit)
			}
		}
		each("index", 64, func(bit int) { l.Index ^= 1 << bit })
		each("term", 64, func(bit int) { l.Term ^= 1 << bit })
		each("type", 8, func(bit int) { l.Type ^= 1 << bit })
		each("data", 8*(len(l.Data)-c.unguarded), func(bit int) { l.Data[bit/8] ^= 1 << (bit % 8) })
	}
}
