package raftstore

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftnet"
	"dfs/internal/base/errors"
	"dfs/internal/net/mux"
	"dfs/internal/space/diskspace"
	"dfs/internal/vocab/selfcheck"
	"dfs/wal/seglog"
)

// Options says what a node is and what it works with.
type Options struct {
	ID        blockstore.NodeID
	Dir       string // the data directory; it must exist
	Advertise string // host:port at which the others reach Mux
	Mux       *mux.Mux
	Dial      mux.Dialer // nil: TCP
	Device    blockstore.Device
	LogKind   LogKind
	Seg       seglog.Options // of the log, if LogKind is LogSeg
	Peers     PeerFetcher
	Logger    *slog.Logger

	// Fatal is called once, on a goroutine of its own, when this replica must stop (a failed disk, an entry it cannot decode):
	// the process should end. The node applies and acknowledges nothing from then on.
	Fatal func(error)

	// Bootstrap lists the first members, the same list on each, this node among them. It is looked at
	// only while the data directory belongs to no cluster.
	Bootstrap map[blockstore.NodeID]string
	// Join lists addresses of members of the cluster that a node without one belongs to.
	Join []string
	// FoundingFeatures are active from the start of a cluster that this node founds.
	// A command that opens a writer must then announce them.
	FoundingFeatures blockstore.Features

	// CapacityBlocks, if not 0, is an upper bound of the measured capacity.
	CapacityBlocks uint64
	// Disk divides the file system of Dir. If it is nil, the node makes its own owner, which holds no ballast.
	Disk *diskspace.Owner
	// Recall, if not nil, makes the writers return their unused reservations. The leader calls it when it has lowered
	// the capacity below them.
	Recall func(context.Context) error

	Limits Limits

	// Power is that of files which stay on the host where Device and Seg.FS do not (tests).
	Power Power

	// AvoidsLeading makes the node hand the leadership on to a voter that does not avoid it.
	AvoidsLeading bool
	// Failed, if not nil, hears of damaged entries.
	Failed selfcheck.Reporter
}

// Limits bounds what a node uses; a zero field stands for its default.
type Limits struct {
	InFlightBytes       int64         // proposals that are not applied yet (16 MiB)
	CheckpointBytes     int64         // applied bytes, as they stand in the log, after which a checkpoint is made (256 MiB; less on a small disk)
	CheckpointInterval  time.Duration // a checkpoint is made after this time, too, if 1 MiB was applied (5 min)
	TrailingBytes       int64         // log kept behind a checkpoint for followers (128 MiB; likewise)
	FollowerLogBytes    int64         // a log of this size is kept while a follower that answers still needs it (8 times TrailingBytes, so 1 GiB, half of HoldLogBytes at most; less if little of the disk is free); negative: none
	HoldLogBytes        int64         // a log of this size is cut even while another replica copies (2 GiB; less if little of the disk is free)
	CopyLogBytes        int64         // a replica that copies takes so much log, and goes over what changed again if more is written (16 GiB, HoldLogBytes at least; less if little of the disk is free)
	BacklogEntries      uint64        // entries that a follower takes beyond what it has applied of the committed (128)
	HeartbeatTimeout    time.Duration // without word from the leader for this long, a follower believes in none, and soon stands for election (800 ms)
	CommitTimeout       time.Duration // an idle leader tells followers the commit index this often (500 ms)
	RPCTimeout          time.Duration // of Raft messages (10 s)
	ReadWait            time.Duration // the longest a local read waits for its index (300 ms)
	HoldMax             time.Duration // the longest that apply may be held (60 s; less if CheckpointBytes are written meanwhile)
	CatchUpParallel     int           // chunks fetched at a time (4)
	CatchUpPending      int           // chunks that a copy lists ahead of what it fetches, 16 bytes each (1 Mi, and a page)
	CatchUpStepBytes    int64         // of chunks fetched before the copy looks at the log again (8 MiB)
	ScrubBytesPerSecond int64         // pace of the background scrub (4 MiB/s)
	ScrubPause          time.Duration // between two rounds of it (24 h); negative: no background scrub
	CapacityInterval    time.Duration // between two looks at the members' disks (1 s)
	DiskDeadline        time.Duration // a write to the Raft log that takes longer ends the node (30 s)
	ProposeWait         time.Duration // the longest a proposal waits to be taken by raft (10 s)
}

// withDefaults fills in the defaults.
func (l Limits) withDefaults() Limits {
	l.InFlightBytes = cmp.Or(l.InFlightBytes, 16<<20)
	l.CheckpointBytes = cmp.Or(l.CheckpointBytes, 256<<20)
	l.CheckpointInterval = cmp.Or(l.CheckpointInterval, 5*time.Minute)
	l.TrailingBytes = cmp.Or(l.TrailingBytes, 128<<20)
	l.HoldLogBytes = cmp.Or(l.HoldLogBytes, 2<<30)
	l.CopyLogBytes = cmp.Or(l.CopyLogBytes, 16<<30)
	l.FollowerLogBytes = cmp.Or(l.FollowerLogBytes, min(8*l.TrailingBytes, l.HoldLogBytes/2))
	l.BacklogEntries = cmp.Or(l.BacklogEntries, 128)
	l.HeartbeatTimeout = cmp.Or(l.HeartbeatTimeout, 800*time.Millisecond)
	l.CommitTimeout = cmp.Or(l.CommitTimeout, 500*time.Millisecond)
	l.RPCTimeout = cmp.Or(l.RPCTimeout, 10*time.Second)
	l.ReadWait = cmp.Or(l.ReadWait, 300*time.Millisecond)
	l.HoldMax = cmp.Or(l.HoldMax, time.Minute)
	l.CatchUpParallel = cmp.Or(l.CatchUpParallel, 4)
	l.CatchUpPending = cmp.Or(l.CatchUpPending, 1<<20)
	l.CatchUpStepBytes = cmp.Or(l.CatchUpStepBytes, 8<<20)
	l.ScrubBytesPerSecond = cmp.Or(l.ScrubBytesPerSecond, 4<<20)
	l.ScrubPause = cmp.Or(l.ScrubPause, 24*time.Hour)
	l.CapacityInterval = cmp.Or(l.CapacityInterval, time.Second)
	l.DiskDeadline = cmp.Or(l.DiskDeadline, 30*time.Second)
	l.ProposeWait = cmp.Or(l.ProposeWait, 10*time.Second)
	return l
}

// Validate tells what is missing or wrong (KindInvalid).
func (o *Options) Validate() error {
	bad := func(format string, args ...any) error { return errors.New(errors.KindInvalid, format, args...) }
	switch {
	case o.Dir == "":
		return bad("no data directory given")
	case o.Mux == nil || o.Device == nil || o.Peers == nil || o.Logger == nil || o.Fatal == nil:
		return bad("a raft node needs Mux, Device, Peers, Logger and Fatal")
	case o.LogKind != LogSeg && o.LogKind != LogBolt:
		return bad("unknown kind of log %q: use %q or %q", o.LogKind, LogSeg, LogBolt)
	case o.Limits.InFlightBytes != 0 && o.Limits.InFlightBytes < raftnet.EntryBytesMax:
		return bad("InFlightBytes is %d, but one entry may be %d", o.Limits.InFlightBytes, raftnet.EntryBytesMax)
	}
	if l := o.Limits.withDefaults(); l.FollowerLogBytes > l.HoldLogBytes {
		return bad("FollowerLogBytes is %d, but a log of HoldLogBytes (%d) is cut in any case", l.FollowerLogBytes, l.HoldLogBytes)
	}
	return o.CheckNames()
}

// CheckNames tells what is wrong with the node's id and address, and with the bootstrap list (KindInvalid). It needs no
// data directory: a new one is bound to the id as soon as its incarnation is made.
func (o *Options) CheckNames() error {
	bad := func(format string, args ...any) error { return errors.New(errors.KindInvalid, format, args...) }
	if !identity.ValidID(o.ID) {
		return bad("node id %q: use up to 63 letters, digits, dots, dashes and underscores", o.ID)
	}
	if err := checkAddress(o.Advertise); err != nil {
		return err
	}
	for id, addr := range o.Bootstrap {
		if !identity.ValidID(id) {
			return bad("node id %q in the bootstrap list", id)
		}
		if err := checkAddress(addr); err != nil {
			return err
		}
	}
	if len(o.Bootstrap) > 0 && o.Bootstrap[o.ID] != o.Advertise {
		return bad("the bootstrap list must name this node: %s at %s", o.ID, o.Advertise)
	}
	return nil
}

func checkAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" || port == "" || port == "0" || len(addr) > 255 {
		return errors.New(errors.KindInvalid, "address %q: give host:port as the other nodes reach it", addr)
	}
	return nil
}
