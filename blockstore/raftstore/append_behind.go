package raftstore

import "github.com/hashicorp/raft"

// A follower takes one request after the other, and on a busy disk each takes about as long, whatever is in it. Writers go at the pace of a follower that is
// up to date, so one that is behind gains on them only by longer requests. Until it has, the leader reads from its disk all that it writes (decision 25).
const (
	behindEntriesMax = 4 * raftEntriesMax
	behindBytes      = 16 << 20 // a request that has so many gets no further entry
)

// lengthen adds the committed entries that come next to a request. Those are the same in every log, so it does not matter whether this node still leads.
// Raft tells by the request's last entry how far the follower has come, so it goes on behind them. It ends before an entry that cannot be read.
func lengthen(args *raft.AppendEntriesRequest, get func(index uint64, out *raft.Log) error) {
	var size int
	for _, l := range args.Entries {
		size += len(l.Data)
	}
	next := args.Entries[len(args.Entries)-1].Index + 1
	for ; next <= args.LeaderCommitIndex && len(args.Entries) < behindEntriesMax && size < behindBytes; next++ {
		l := new(raft.Log)
		if get(next, l) != nil {
			return
		}
		args.Entries, size = append(args.Entries, l), size+len(l.Data)
	}
}
