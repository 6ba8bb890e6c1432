package raftstore

import (
	"testing"

	"github.com/hashicorp/raft"
)

// A request is lengthened by what is committed and can be read, within its bounds.
func TestLengthen(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		size                    int
		committed, cutAt, wants uint64
	}{
		{"nothing more is committed", 1, 1, 0, 1},
		{"up to what is committed", 1, 20, 0, 20},
		{"by count", 1, 1000, 0, behindEntriesMax},
		{"by bytes", behindBytes / 20, 1000, 0, 21},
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
	if behindEntriesMax > appendCountMax || behindBytes+entryBytesMax > appendDataMax {
		t.Error("a frame does not hold the longest request")
	}
}

// A follower that is behind writes what it missed in long pieces, and raft goes on behind each.
func TestFollowerBehindGetsLongRequests(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, "back", func(t *testing.T) {
		const missed = 10 * behindEntriesMax
		c := newCluster(t, "a", "b", "c")
		c.limit.TrailingBytes, c.limit.CheckpointBytes = 64<<20, 64<<20
		c.startAll()
		w := c.writer('x')
		w.write(7, 0, 1, 'A', 1)
		c.caughtUp(w.last)
		id := c.follower().id
		c.stop(id)
		for i := range missed {
			w.write(7, 0, 1, byte(i), 0)
		}
		f := c.start(id)
		c.caughtUp(w.last)
		if s, _ := f.stores.Entries.SegStats(); s.Appends > 2*missed/behindEntriesMax || f.CatchUp().Manifest != 0 {
			t.Errorf("%d entries came in %d requests; copy: %+v", missed, s.Appends, f.CatchUp())
		}
		f.check(t, w.last, 7, 0, 1, (missed-1)%256)
		sameStates(t, c, w.last)
	})
}
