package applier

import (
	stderrors "errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"dfs/blockstore"
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/runtimer"
)

// Applier decodes committed entries, applies them to the state machine, and gives the resulting records to the device.
// Apply and BeginCheckpoint are called from one goroutine at a time; everything else is safe for concurrent use.
type Applier struct {
	// Reload returns a sound copy of an entry that was damaged in memory, or nil. Set it, if at all, before Apply.
	Reload func(damaged *raft.Log, cause error) *raft.Log

	dev     blockstore.Device
	log     *slog.Logger
	fatal   func(error)
	closing <-chan struct{}

	// exclusive is locked while an entry is applied. A reader that shares it sees state and device at one index.
	exclusive sync.RWMutex
	gate      gate
	recent    recentWrites
	checked   checkedRecords

	mu    sync.RWMutex // guards state
	state *blockstore.State

	Progress Progress
	volume   atomic.Int64  // bytes applied since the start
	wanted   chan struct{} // holds a token while the device wants a checkpoint
	dead     atomic.Pointer[error]
	ended    chan struct{} // closed once dead is set or the node closes
	end      func()        // closes ended

	snapshotsChanged chan struct{} // holds a token after a snapshot was created or deleted
}

// entryOverhead is roughly the log's bytes per entry without its data.
const entryOverhead = 64

var (
	// ErrStopped is the result of an entry that a failed or closing replica did not apply.
	ErrStopped = errors.New(errors.KindUnavailable, "this replica has stopped; its log says why")
	// ErrCopying is the result of an entry that was left to a running copy.
	ErrCopying = errors.New(errors.KindUnavailable, "this replica copies from another; what was proposed here may take "+
		"effect: send it again under the same number")
)

// New resumes from the device's last checkpoint. The function fatal is called once if the replica must stop.
func New(dev blockstore.Device, log *slog.Logger, fatal func(error), closing <-chan struct{}) (*Applier, error) {
	a := &Applier{dev: dev, log: log, fatal: fatal, closing: closing, state: blockstore.NewState(),
		wanted: make(chan struct{}, 1), ended: make(chan struct{}), snapshotsChanged: make(chan struct{}, 1)}
	a.end = sync.OnceFunc(func() { close(a.ended) })
	if index, meta := dev.Meta(); index > 0 {
		st, err := blockstore.DecodeState(meta)
		if err != nil {
			return nil, errors.New(errors.KindOf(err), "the state machine in the device's checkpoint (index %d) cannot "+
				"be read: %w", index, err)
		}
		a.state = st
	}
	if err := SetSnapshots(dev, dev.Applied(), a.state); err != nil {
		return nil, err
	}
	a.gate.closing = closing
	a.Progress.init(dev.Applied(), closing)
	return a, nil
}

// Die stops the replica, which applies nothing from then on. It blocks until the node closes.
func (a *Applier) Die(err error) {
	if a.dead.CompareAndSwap(nil, &err) {
		a.end()
		a.log.Error("this replica stops", "err", err)
		go a.fatal(err)
	}
	<-a.closing
}

// deviceDeadline is far longer than a slow disk or a hold delays an entry.
const deviceDeadline = 5 * time.Minute

// watch stops the replica unless the returned timer is stopped in time. A leader with hung block files and a working
// log would otherwise stay leader and serve nothing.
func (a *Applier) watch(deadline time.Duration) *runtimer.Timer {
	return runtimer.AfterFunc(deadline, func() {
		a.Die(errors.New(errors.KindTimeout, "the block files have taken nothing for %v: the disk hangs; check it, "+
			"then start this node again or replace it", deadline))
	})
}

// Apply applies one entry and returns its result.
func (a *Applier) Apply(l *raft.Log) *blockstore.Result {
	defer a.watch(deviceDeadline).Stop()
	entered := a.gate.enter(l.Index, &a.exclusive)
	if !entered || a.dead.Load() != nil {
		if entered {
			a.exclusive.Unlock()
		}
		<-a.closing
		return &blockstore.Result{Index: l.Index, Err: ErrStopped}
	}
	res, err := a.applyLocked(l)
	a.exclusive.Unlock()
	if err != nil {
		a.Die(err)
		return &blockstore.Result{Index: l.Index, Err: ErrStopped}
	}
	a.volume.Add(int64(len(l.Data)) + entryOverhead)
	return res
}

// applyLocked is Apply with exclusive locked. An error is fatal.
func (a *Applier) applyLocked(l *raft.Log) (*blockstore.Result, error) {
	if a.Progress.redoEnds(l.Index-1, l.Term) {
		a.dev.EndRedo()
	}
	if l.Index <= a.dev.Applied() {
		// The device's checkpoint already covers this replayed entry.
		a.Progress.note(a.Progress.applied.Load(), l.Term)
		return &blockstore.Result{Index: l.Index, Err: ErrStopped}, nil
	}
	res := &blockstore.Result{Index: l.Index}
	if IsCommand(l) {
		cmd, err := a.decode(l)
		if err != nil {
			return nil, err
		}
		if *res, err = a.command(l.Index, cmd); err != nil {
			return nil, err
		}
	} else {
		a.dev.Advance(l.Index)
	}
	if a.Progress.redoEnds(l.Index, 0) {
		a.dev.EndRedo() // before note, which lets reads in
	}
	a.Progress.note(l.Index, l.Term)
	return res, nil
}

// decode is DecodeEntry, but reloads a damaged entry. If that fails, the state machine judges a damaged record.
func (a *Applier) decode(l *raft.Log) (blockstore.Command, error) {
	cmd, err := DecodeEntry(l)
	damage := stderrors.Unwrap(err)
	if len(cmd.Record) > 0 {
		a.checked.adopt(&cmd)
		damage = cmd.Validate()
	}
	if damage != nil && a.Reload != nil {
		if sound := a.Reload(l, damage); sound != nil {
			return DecodeEntry(sound)
		}
	}
	return cmd, err
}

// IsCommand reports whether an entry is for the state machine rather than for raft.
func IsCommand(l *raft.Log) bool { return l.Type == raft.LogCommand && len(l.Data) > 0 }

// DecodeEntry decodes the command in l. The error is a *blockstore.UndecodableError.
func DecodeEntry(l *raft.Log) (blockstore.Command, error) {
	cmd, err := blockstore.DecodeCommand(l.Data)
	if err != nil {
		return cmd, &blockstore.UndecodableError{Index: l.Index, Cause: err}
	}
	return cmd, nil
}

// command applies cmd to the state, and the resulting record to the device.
func (a *Applier) command(index uint64, cmd blockstore.Command) (blockstore.Result, error) {
	a.mu.Lock()
	res, rec := a.state.Apply(index, cmd)
	a.mu.Unlock()
	if stderrors.Is(res.Err, blockstore.ErrUndecodable) {
		return res, res.Err
	}
	if ChangesSnapshots(&cmd) {
		if err := a.followSnapshots(index); err != nil {
			return res, err
		}
	}
	if rec == nil {
		a.dev.Advance(index)
		return res, nil
	}
	a.recent.begin(rec)
	if err := a.dev.Apply(index, rec); err != nil {
		return res, errors.New(errors.KindOf(err), "the device failed at log index %d: %w", index, err)
	}
	a.recent.end()
	if a.dev.CheckpointWanted() {
		chans.Wake(a.wanted)
	}
	return res, nil
}

// View runs f on the state and its index. No command is applied meanwhile.
func (a *Applier) View(f func(s *blockstore.State, applied uint64)) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	f(a.state, max(a.state.Applied(), a.Progress.applied.Load()))
}

// Start records the log's last entry at this start. The device may hold bytes of entries up to it, and is not
// readable until they have been applied again.
func (a *Applier) Start(lastIndex, lastTerm uint64) {
	a.Progress.setStart(lastIndex, lastTerm)
	if a.Progress.redoEnds(a.Applied(), 0) {
		a.dev.EndRedo()
	}
}

// Close ends waits on Ended and lifts any hold. The closing channel must be closed first.
func (a *Applier) Close() {
	a.end()
	a.LiftHold()
}

// Ended returns a channel that is closed when the replica has failed or is closed. Callers must not close it.
func (a *Applier) Ended() chan struct{} { return a.ended }

// Failure returns the error that stopped the replica, or nil.
func (a *Applier) Failure() error {
	if err := a.dead.Load(); err != nil {
		return *err
	}
	return nil
}

// Closing reports whether the node is closing.
func (a *Applier) Closing() bool { return chans.Closed(a.closing) }

// Stopped reports whether the replica has failed or is closing.
func (a *Applier) Stopped() bool { return a.dead.Load() != nil || a.Closing() }

// Applied returns the index up to which the log has been applied.
func (a *Applier) Applied() uint64 { return a.Progress.applied.Load() }

// Volume returns the bytes applied since the start.
func (a *Applier) Volume() int64 { return a.volume.Load() }

// NoteChecked spares cmd's record a second verification when it is applied here. Call forget once the proposal ends.
func (a *Applier) NoteChecked(cmd *blockstore.Command) (forget func()) { return a.checked.note(cmd) }

// BeginCopy makes the replica unreadable, because a copy is about to replace the device's content. It spoils running
// reads and lifts any hold.
func (a *Applier) BeginCopy() {
	a.Progress.copying.Store(true)
	a.recent.disturb()
	a.LiftHold()
}

// Install takes over the result of a copy: the device has been reset to index, and may hold bytes of entries up to
// floor. The term is that of the entry at index, or 0 if unknown.
func (a *Applier) Install(state *blockstore.State, index, term, floor uint64) {
	a.mu.Lock()
	a.state = state
	a.mu.Unlock()
	a.Progress.RaiseCopyFloor(floor)
	a.Progress.setStart(0, 0) // the device's earlier content is gone
	if a.Progress.redoEnds(index, 0) {
		a.dev.EndRedo()
	}
	a.Progress.note(index, term)
}

// EndCopy undoes BeginCopy.
func (a *Applier) EndCopy() {
	a.Progress.copying.Store(false)
	a.Progress.Wake()
}

// Copying reports whether a copy is running.
func (a *Applier) Copying() bool { return a.Progress.copying.Load() }

// CheckedRecords returns the number of records that NoteChecked holds.
func (a *Applier) CheckedRecords() int {
	a.checked.mu.Lock()
	defer a.checked.mu.Unlock()
	return len(a.checked.entries)
}
