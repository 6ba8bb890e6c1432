package direct

import (
	"sync/atomic"

	"dfs/fs/internal/mover"
	"dfs/internal/pool/filemap"
	"dfs/internal/pool/slot"
	"dfs/wal"
)

// Run follows the consecutive writes to one file since its last fsync. The file's exclusive lock guards it.
type Run struct {
	start   uint64
	streams atomic.Bool // the last write did; AdmitWrite reads it without the lock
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
	continues := w.Off == previous.WriteEnd && previous.Gen > q.Durable()
	if !continues {
		run.start = w.Off
	}
	runBytes := w.End - min(w.Off, run.start)
	runBytesMin := uint64(slot.PieceBytes)
	if w.Fresh {
		runBytesMin = filemap.FileBytesMin
	}
	if runBytes < runBytesMin {
		return false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.pending.accepts()
}
