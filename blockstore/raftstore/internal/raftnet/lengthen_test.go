package raftnet

import (
	"testing"

	"github.com/hashicorp/raft"
)

// TestLengthen: only committed, readable entries are added, within the bounds.
func TestLengthen(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		size                    int
		committed, cutAt, wants uint64
	}{
		{"nothing more is committed", 1, 1, 0, 1},
		{"up to what is committed", 1, 20, 0, 20},
		{"by count", 1, 1000, 0, LongEntriesMax},
		{"by bytes", longBytes / 20, 1000, 0, 21},
		{"the log was cut", 1, 1000, 7, 6},
	} {
		data := make([]byte, tt.size)
		args := &raft.AppendEntriesRequest{LeaderCommitIndex: tt.committed, Entries: []*raft.Log{{Index: 1, Data: data}}}
		lengthen(args, func(index uint64, out *raft.Log) error {
			if index == tt.cutAt {
				return raft.ErrLogNotFound
			}
			*out = raft.Log{Index: index, Data: data}
			return nil
		})
		if count := len(args.Entries); uint64(count) != tt.wants || args.Entries[count-1].Index != tt.wants {
			t.Errorf("%s: %d entries, the last one %d; want %d", tt.name, count, args.Entries[count-1].Index, tt.wants)
		}
	}
	if LongEntriesMax > appendCountMax || longBytes+EntryBytesMax > appendDataMax {
		t.Error("a frame does not hold the longest request")
	}
}
