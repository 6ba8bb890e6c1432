package standby

import (
	"context"
	"net/rpc"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/blockstore/raftstore/internal/applier"
	"dfs/blockstore/standbyfeed"
	"dfs/internal/base/errors"
	"dfs/internal/base/retry"
)

const (
	// appendPause lies between two appends that nobody waits for, because each costs the standby's disk a seek.
	appendPause = 500 * time.Millisecond
	appendBytes = 8 << 20
	// nearBytes is the most that a standby may lack when acknowledgements begin to wait for it. A hard disk writes that
	// much in a second or two.
	nearBytes = 64 << 20
	// entryOverhead is about what an entry takes in memory beside its data.
	entryOverhead = 128
	// quietMax is how long quiet entries are held back, so that the disk of an idle box may sleep.
	quietMax = time.Hour
	// pingEvery is how often an idle standby is asked whether it still works. That does not touch its disk.
	pingEvery = 3 * time.Second
	// flushWait bounds the last appends of a run.
	flushWait = 2 * time.Second
	pollPause = 50 * time.Millisecond
)

// run is the node's side of one run of a standby.
type run struct {
	*Feeder
	opt    standbyfeed.Options
	client *rpc.Client

	status       Status
	progress     standbyfeed.Progress
	covered      atomic.Uint64 // progress.Covered, for other goroutines
	pending      []*raft.Log   // the entries after status.Synced that have been read
	pendingBytes int
	pendingSince time.Time
}

// Feed implements standbyfeed.Source.
func (f *Feeder) Feed(ctx context.Context, link standbyfeed.Link, opt standbyfeed.Options) error {
	defer link.Close()
	calls, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(flushWait, cancel) })()

	r := &run{Feeder: f, opt: opt, client: rpc.NewClient(link.Feed)}
	defer f.follower.CompareAndSwap(r.client, nil)
	go serve(link.Fetch, &fetchService{ctx: calls, run: r})
	if err := r.begin(ctx); err != nil {
		return err
	}
	for {
		isLast := ctx.Err() != nil
		hasMore, err := r.step(calls)
		switch {
		case err != nil, opt.IsDraft && r.status.IsWhole:
			return err
		case isLast && (opt.IsDraft || !hasMore):
			return ctx.Err()
		case !hasMore:
			r.pause(ctx)
		}
	}
}

// lastRead returns the index of the last entry that is synced or pending.
func (r *run) lastRead() uint64 { return r.status.Synced + uint64(len(r.pending)) }

// step makes one append. It reports whether another one is worth making at once.
func (r *run) step(ctx context.Context) (hasMore bool, _ error) {
	if err := r.refresh(); err != nil {
		return false, err
	}
	isFull, before := r.pendingBytes >= appendBytes, r.status
	isDue := isFull || r.lacksChange() || r.opt.IsDraft || time.Since(r.pendingSince) >= quietMax
	var due []*raft.Log
	var dueBytes int
	if isDue {
		due, dueBytes = r.fitting()
	}
	if err := r.append(ctx, due); err != nil {
		return false, err
	}
	r.pending = slices.Delete(r.pending, 0, len(due))
	r.pendingBytes -= dueBytes

	if isIdle := !isDue && r.status.IsWhole; isIdle || len(due) > 0 || r.status.Steps != before.Steps {
		r.progress.Moved = time.Now()
	}
	if err := r.refresh(); err != nil { // for the age of what is left
		return false, err
	}
	if !r.opt.IsDraft {
		r.releaseWaiters()
	}
	isCutShort := isFull || isDue && int64(dueBytes) >= before.RoomBytes
	return isCutShort && r.status.RoomBytes > 0, nil
}

// lacksChange reports whether a pending entry is not quiet.
func (r *run) lacksChange() bool { return r.progress.Covered < r.lastRead() }

// fitting returns the pending entries for which the standby's log has room. The last may exceed it.
func (r *run) fitting() (entries []*raft.Log, bytes int) {
	count := 0
	for count < len(r.pending) && int64(bytes) < r.status.RoomBytes {
		bytes += bytesOf(r.pending[count])
		count++
	}
	return r.pending[:count], bytes
}

// releaseWaiters follows each reply of a whole standby.
func (r *run) releaseWaiters() {
	r.follower.CompareAndSwap(nil, r.client)
	lackedBytes := r.Stores.Entries.BytesSince(r.progress.Covered + 1)
	r.waitlist.report(r.progress.Covered, r.Applier.Applied(), lackedBytes <= min(nearBytes, r.status.RoomBytes))
}

// refresh reads the new entries, and reports what the standby lacks.
func (r *run) refresh() error {
	if err := r.readPending(); err != nil {
		return err
	}
	r.report()
	return nil
}

// append goes on reporting while it waits for the reply, so that the lag of a standby that hangs is known.
func (r *run) append(ctx context.Context, due []*raft.Log) error {
	var now Status
	replied := make(chan error, 1)
	go func() {
		var err error
		now, err = call[Status](ctx, r.client, "Append", due)
		replied <- err
	}()
	for {
		select {
		case <-time.After(appendPause):
			_ = r.refresh() // the end of the step has the error
		case err := <-replied:
			if errors.Is(err, errors.KindCorrupt) {
				r.Stores.DropCached() // an entry may have been damaged in this node's memory
			}
			r.status = now
			return err
		}
	}
}

func bytesOf(l *raft.Log) int { return len(l.Data) + entryOverhead }

// readPending reads the applied entries, which are committed, up to the size of an append.
func (r *run) readPending() error {
	if len(r.pending) == 0 {
		r.pendingSince = time.Now()
	}
	for applied := r.Applier.Applied(); r.lastRead() < applied && r.pendingBytes < appendBytes; {
		l := new(raft.Log)
		if err := r.read(r.lastRead()+1, l); err != nil {
			return err
		}
		r.pending = append(r.pending, l)
		r.pendingBytes += bytesOf(l)
	}
	return nil
}

func (r *run) report() {
	p := &r.progress
	p.Synced, p.UsedBytes = r.status.Synced, r.status.UsedBytes
	p.Covered, p.Lacks = r.lastRead(), time.Time{}
	if i := slices.IndexFunc(r.pending, isChange); i >= 0 {
		p.Covered, p.Lacks = p.Synced+uint64(i), r.pending[i].AppendedAt
	}
	r.covered.Store(p.Covered)
	r.opt.Report(*p)
}

// quietKinds are the commands that change no file and no setting of the owner's. The end of a session frees slots of
// the pool, but only those that no file has adopted.
var quietKinds = []blockstore.CommandKind{
	blockstore.CmdOpenWriter, blockstore.CmdCloseWriter, blockstore.CmdFenceWriter, blockstore.CmdBeginEpoch,
	blockstore.CmdAttachWriter, blockstore.CmdTakeInodes, blockstore.CmdReserve, blockstore.CmdUnreserve,
	blockstore.CmdReserveBeyond, blockstore.CmdSetSetting, blockstore.CmdSetHeld, blockstore.CmdGrantAllowance,
	blockstore.CmdForgetRetired,
}

// IsAwaited reports whether the acknowledgement of a command waits for the standby.
//
// Most changes of the pool's table do not wait, because healing must go on while a disk hangs. A grant of slots waits:
// if the disks have data of a grant that the standby lacks, dfs node adopt concludes that the standby is out of date.
// A command such as dfs pool set waits once, after its last change.
func IsAwaited(cmd *blockstore.Command) bool {
	if cmd.Kind == blockstore.CmdChangePool {
		return cmd.Writer != 0
	}
	return !slices.Contains(quietKinds, cmd.Kind)
}

// isChange reports whether an entry is not quiet.
func isChange(l *raft.Log) bool {
	if !applier.IsCommand(l) {
		return l.Type == raft.LogConfiguration
	}
	cmd, err := applier.DecodeEntry(l)
	return err != nil || !slices.Contains(quietKinds, cmd.Kind)
}

// pause returns when there may be something to do.
func (r *run) pause(ctx context.Context) {
	if r.status.RoomBytes <= 0 {
		_ = retry.Sleep(ctx, pollPause) // the caller checks ctx
		return
	}
	isAwaited := func() bool { return !r.opt.IsDraft && r.waitlist.isAwaited(r.progress.Covered) }
	r.waitFor(ctx, appendPause, isAwaited)
	if !r.opt.IsDraft && !r.lacksChange() {
		r.waitFor(ctx, pingEvery-appendPause, func() bool { return r.Applier.Applied() > r.lastRead() })
	}
}

func (r *run) waitFor(ctx context.Context, limit time.Duration, isDone func() bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = r.Applier.Progress.Wait(ctx, isDone) // the caller checks ctx
}

// awaitCovered waits until the standby has all changes up to an index.
func (r *run) awaitCovered(ctx context.Context, index uint64) error {
	for r.covered.Load() < index {
		if err := retry.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
	return nil
}
