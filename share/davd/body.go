package davd

import (
	"io"
	"net/http"
	"sync"
	"time"

	"dfs/share"
)

const (
	// stallAfter is the silence from which a user's next request may abort that user's upload.
	stallAfter = 2 * time.Second
	// stallWait is how long that request waits for such a silence. The sockets may still hold a part of the upload.
	stallWait = 5 * time.Second
	stallPoll = 100 * time.Millisecond
	// lingerMax is how long the share discards the rest of a refused upload, unless its sender falls silent for stallWait.
	lingerMax = 30 * time.Second
	// lingerStepBytes is the least that the sender must write within stallWait, or it counts as silent.
	lingerStepBytes = 8 << 10
)

var errSuperseded = refusal{http.StatusConflict, "this upload has stalled, and a later request of its user has replaced it"}

// body is a request's body that may take any time while it makes progress.
type body struct {
	io.ReadCloser
	control *http.ResponseController
	sender  string        // the account, or the user of the password file
	arrival uint64        // numbers the requests
	ended   chan struct{} // closed when the request can change nothing any more

	mu           sync.Mutex
	waitingSince time.Time // zero outside Read
	isAborted    bool
}

func (b *body) Read(p []byte) (int, error) {
	b.beginWait()
	n, err := b.ReadCloser.Read(p)
	if isAborted := b.endWait(); isAborted {
		return 0, errSuperseded
	}
	if err == io.EOF { // or net/http would cancel the contexts of this connection's later requests
		_ = b.control.SetReadDeadline(time.Time{})
	} else if err != nil {
		err = refusal{http.StatusBadRequest, "the request is incomplete: " + err.Error()}
	}
	return n, err
}

// linger sends the refusal of an upload, and discards what its sender still writes. Closing a socket with unread data
// resets the connection, and the sender would report the reset instead of the refusal.
func (b *body) linger() {
	err := b.control.Flush()
	for end := time.Now().Add(lingerMax); err == nil && time.Now().Before(end); {
		_ = b.control.SetReadDeadline(time.Now().Add(stallWait))
		_, err = io.CopyN(io.Discard, b.ReadCloser, lingerStepBytes)
	}
}

func (b *body) beginWait() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waitingSince = time.Now()
	_ = b.control.SetReadDeadline(b.waitingSince.Add(share.SilenceMax))
}

func (b *body) endWait() (isAborted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waitingSince = time.Time{}
	return b.isAborted
}

// abortIfStalled makes the current Read fail, if that has waited for stallAfter.
func (b *body) abortIfStalled() (isAborted bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.waitingSince.IsZero() && time.Since(b.waitingSince) >= stallAfter {
		b.isAborted = true
		_ = b.control.SetReadDeadline(time.Now())
	}
	return b.isAborted
}

// endIfStalled reports whether the upload has ended, by itself or by an abort. It has then freed its path and its
// space, and cannot land later. An upload that still makes progress after stallWait goes on.
func (b *body) endIfStalled() (hasEnded bool) {
	giveUp := time.After(stallWait)
	for !b.abortIfStalled() {
		select {
		case <-b.ended:
			return true
		case <-giveUp:
			return false
		case <-time.After(stallPoll):
		}
	}
	<-b.ended
	return true
}

// endStalledUpload reports whether an upload of the same user has given up the path of one of the changes. A client
// whose link has dropped tries again long before the share notices, and may begin with a LOCK or a DELETE.
func (q *request) endStalledUpload(changes []change) bool {
	for _, c := range changes {
		if old := q.locks.uploadTo(c.path); old != nil && q.content.follows(old) {
			return old.endIfStalled()
		}
	}
	return false
}

// follows reports whether other is an earlier request of the same user. A request that waited for a later upload would
// undo that upload.
func (b *body) follows(other *body) bool {
	return b.sender == other.sender && b.arrival > other.arrival
}
