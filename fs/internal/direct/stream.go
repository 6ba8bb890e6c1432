package direct

import (
	"sync/atomic"
	"time"

	"dfs/fs/internal/mover"
	"dfs/pool/filemap"
	"dfs/pool/slot"
	"dfs/wal"
)

// Run follows the consecutive writes to one file since its last fsync. The file's exclusive lock guards it.
type Run struct {
	start   uint64
	streams atomic.Bool // the last write did; AdmitWrite reads it without the lock

	genBefore wal.Gen // the queue's newest generation before the last write
	lastWrite time.Time
	nextBy    time.Time // a later write is too slow to fill a piece within fillMax
	paced     bool      // the writer has paused for idleMax, and gone on in time, as a camera does
	burst     uint64    // bytes since the last pause
}

// burstBytesMax exceeds a camera's key frame. A writer that goes on for longer is a copy that once had to wait.
const burstBytesMax = 1 << 20

// NextWriteBy returns until when the next write of a paced run is expected. It is zero for other runs.
func (r *Run) NextWriteBy() time.Time {
	if !r.paced {
		return time.Time{}
	}
	return r.nextBy
}

func (r *Run) restart(off uint64) {
	r.start = off
	r.nextBy = time.Time{}
}

// add notes a write. Its share of a piece earns the writer that share of fillMax: 32 KiB allow a pause of 87 ms.
// Unused time is saved up to pauseMax, because a camera's frames differ in size.
func (r *Run) add(bytes uint64, now time.Time) {
	saved := max(r.nextBy.Sub(now), 0)
	earned := fillMax * time.Duration(min(bytes, slot.PieceBytes)) / slot.PieceBytes
	if hasPaused := now.Sub(r.lastWrite) >= idleMax; hasPaused {
		r.paced = true
		r.burst = 0
	}
	r.burst += bytes
	r.paced = r.paced && saved > 0 && r.burst <= burstBytesMax
	r.lastWrite = now
	r.nextBy = now.Add(min(saved+earned, pauseMax))
}

// Previous describes a file before a write.
type Previous struct {
	WriteEnd uint64  // the offset at which the last write ended
	Gen      wal.Gen // of the file's last change
}

// Streams reports whether a write to a file that may move should wait for the pool, and adds it to the file's run.
// New data streams once its run is large enough to move. An overwrite must be part of a run of a whole piece, because a
// move copies whole pieces. Small overwrites never stream, and neither do small writes with an fsync after each.
func (q *Queue) Streams(run *Run, w mover.Write, previous Previous) bool {
	streams := q.streams(run, w, previous)
	run.streams.Store(streams)
	return streams
}

func (q *Queue) streams(run *Run, w mover.Write, previous Previous) bool {
	if !w.Streams() || !q.mover.Writable() {
		return false
	}
	now := time.Now()
	isDirty := previous.Gen > q.Durable()
	q.mu.Lock()
	defer q.mu.Unlock()
	// The log flushes by itself in a writer's pauses. Unlike an fsync that has to wait, that does not end a run.
	keepsPace := q.flushed <= run.genBefore && now.Before(run.nextBy)
	if continues := w.Off == previous.WriteEnd && (isDirty || keepsPace); !continues {
		run.restart(w.Off)
	}
	run.genBefore = q.newest()
	run.add(w.End-w.Off, now)
	runBytes := w.End - min(w.Off, run.start)
	runBytesMin := uint64(slot.PieceBytes)
	if w.Fresh {
		runBytesMin = filemap.FileBytesMin
	}
	return runBytes >= runBytesMin && q.pending.accepts()
}
