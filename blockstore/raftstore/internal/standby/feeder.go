package standby

import (
	"context"
	"math"
	"net/rpc"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/raftstore/internal/identity"
	"dfs/blockstore/raftstore/internal/raftlog"
	"dfs/blockstore/raftstore/internal/replsync"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

// address stands for the standby among the sources of a repair. It is no host:port.
const address = "the standby"

// Node is what a Feeder needs of the node's replica.
type Node struct {
	Applier *applier.Applier
	Stores  *raftlog.Stores
	Self    *identity.Self
	Source  *replsync.Source
	Members func() raft.Configuration
	Closing <-chan struct{}
}

// Feeder is the node's side of its standbys. Only Feed and Await need Node to be set.
type Feeder struct {
	Node
	expected atomic.Pointer[standbyfeed.Expected]
	follower atomic.Pointer[rpc.Client] // of a whole standby that follows the log
	waitlist waitlist
}

var _ standbyfeed.Source = (*Feeder)(nil)

// Expect implements standbyfeed.Source.
func (f *Feeder) Expect(e standbyfeed.Expected) {
	f.expected.Store(&e)
	f.waitlist.expect(e.DueUntil)
}

// Await implements standbyfeed.Source.
func (f *Feeder) Await(ctx context.Context, index uint64) error {
	return f.waitlist.await(ctx, index, f.Closing, f.Applier.Progress.Wake)
}

// Owed implements standbyfeed.Source.
func (f *Feeder) Owed() uint64 { return f.waitlist.owed() }

// NeededLog is the standbys' part of raftlog.Options.Needed.
func (f *Feeder) NeededLog(oldest uint64) uint64 {
	if e := f.expected.Load(); e != nil {
		return max(oldest, e.LogFrom)
	}
	return math.MaxUint64
}

// Addresses returns the standby's address for a repair, if there is one to ask.
func (f *Feeder) Addresses() []string {
	if e := f.expected.Load(); e == nil || !e.MayRepair {
		return nil
	}
	return []string{address}
}

// Beside returns a fetcher that reaches the members and the standby.
func (f *Feeder) Beside(members replsync.Fetcher) replsync.Fetcher { return bothFetcher{members, f} }

type bothFetcher struct {
	replsync.Fetcher
	feeder *Feeder
}

var errNoStandby = errors.New(errors.KindUnavailable, "the standby cannot give that block now")

func (b bothFetcher) FetchVersion(ctx context.Context, addr string, q replsync.VersionRequest) (replsync.PeerBlock, error) {
	if addr != address {
		return b.Fetcher.FetchVersion(ctx, addr, q)
	}
	for {
		if client := b.feeder.follower.Load(); client != nil {
			return call[replsync.PeerBlock](ctx, client, "Version", q)
		}
		if retry.Sleep(ctx, pollPause) != nil { // it starts some seconds after the node
			return replsync.PeerBlock{}, errNoStandby
		}
	}
}

// FetchChunk is called only for a replica that is ahead of this one, which a standby is not.
func (b bothFetcher) FetchChunk(ctx context.Context, addr string, id blockstore.ChunkID,
	minApplied uint64) (blockstore.ChunkData, uint64, error) {
	if addr == address {
		return blockstore.ChunkData{}, 0, errNoStandby
	}
	return b.Fetcher.FetchChunk(ctx, addr, id, minApplied)
}
