package raftnet

import "github.com/hashicorp/raft"

// The bounds of a lengthened request. On a busy disk every request takes about the same time, whatever its size.
// Writers run at the pace of a follower that is up to date, so a follower that is behind catches up only with longer
// requests.
const (
	LongEntriesMax = 4 * EntriesMax
	longBytes      = 16 << 20 // a request of this size gets no further entry
)

// lengthen adds the following committed entries to a request, and stops at one that cannot be read. Committed entries
// are the same in every log, so it does not matter whether this node still leads. Raft's updateLastAppended takes the
// follower's position from the request's last entry.
func lengthen(args *raft.AppendEntriesRequest, get func(index uint64, out *raft.Log) error) {
	var size int
	for _, l := range args.Entries {
		size += len(l.Data)
	}
	next := args.Entries[len(args.Entries)-1].Index + 1
	for ; next <= args.LeaderCommitIndex && len(args.Entries) < LongEntriesMax && size < longBytes; next++ {
		l := new(raft.Log)
		if get(next, l) != nil {
			return
		}
		args.Entries, size = append(args.Entries, l), size+len(l.Data)
	}
}
