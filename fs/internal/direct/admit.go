package direct

import (
	"context"

	"dfs/internal/base/chans"
	"dfs/pool/slot"
)

// smallBytes is the size up to which an operation that is no write of a stream does not wait behind the streams.
const smallBytes = 128 << 10

// request is an operation that asks for room.
type request struct {
	bytes  int
	bulk   bool // it waits during a pause
	passes bool // it may exceed the limit by passingRoom, and so pass those that wait
}

// Admit implements wal.Log. It waits for room in the log while the queue is empty, and below its own limit otherwise.
func (q *Queue) Admit(ctx context.Context, bytes int) error {
	small := bytes <= smallBytes
	return q.admit(ctx, request{bytes: bytes, bulk: !small, passes: small})
}

// AdmitWrite is Admit for a write to the bytes [off, end) of a file, whose record takes recordBytes.
//
// A stream is bulk, however small its writes are. Only the first write that starts in a piece waits for room. An
// unfinished piece would hold up the queue, or be moved too early.
func (q *Queue) AdmitWrite(ctx context.Context, run *Run, off, end uint64, recordBytes int) error {
	if !run.streams.Load() {
		return q.Admit(ctx, recordBytes)
	}
	firstInPiece := off%slot.PieceBytes < end-off
	return q.admit(ctx, request{bytes: recordBytes, bulk: true, passes: !firstInPiece})
}

func (q *Queue) admit(ctx context.Context, r request) error {
	for {
		if r.bulk {
			if err := q.awaitResume(ctx); err != nil {
				return err
			}
		}
		if q.Bytes() == 0 {
			if err := q.log.Admit(ctx, r.bytes); err != nil {
				return err
			}
			if stillEmpty := q.Bytes() == 0; stillEmpty {
				return nil
			}
		}
		if admitted, err := q.awaitRoom(ctx, r); admitted || err != nil {
			return err
		}
	}
}

// awaitRoom reports false if the operation must ask again.
func (q *Queue) awaitRoom(ctx context.Context, r request) (admitted bool, _ error) {
	q.mu.Lock()
	if pausedMeanwhile := r.bulk && q.pause.over != nil; pausedMeanwhile {
		q.mu.Unlock()
		return false, nil
	}
	waiter := q.limit.enter(q.Bytes(), int64(r.bytes), r.passes)
	q.mu.Unlock()
	if waiter == nil {
		return true, nil
	}
	chans.Wake(q.wake) // in a full queue the first piece cannot wait for more writes
	if err := await(ctx, waiter.woken); err != nil {
		return false, err
	}
	return waiter.admitted, nil
}
