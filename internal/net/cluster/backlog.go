package cluster

import (
	"sync"
	"time"
)

const (
	// backlogAskEvery is the least time between two questions.
	backlogAskEvery = time.Second
	// backlogAskWait is shorter than the silence after which a node sends a ping, which would wait behind a long reply.
	backlogAskWait = 5 * time.Second
	// promptReply is the time within which a reply shows that no data was ahead of it.
	promptReply = 50 * time.Millisecond
)

// backlog finds out whether data waits in a bulk connection, by the time that a small question takes there. If none does,
// a late call waits for its node, whatever other calls are moving. The questions also show the node that the receiver
// of a long reply is alive. The zero value is ready for use.
type backlog struct {
	mu       sync.Mutex
	asked    time.Time
	isAsking bool
	isEmpty  bool // the last reply was prompt
}

// exists reports false if the latest question, asked after since, has had a prompt reply. It does not wait.
func (b *backlog) exists(ask func(), since time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasEmpty := b.isEmpty && b.asked.After(since)
	if !b.isAsking && time.Since(b.asked) >= backlogAskEvery {
		b.asked = time.Now()
		b.isAsking = true
		b.isEmpty = false
		go b.measure(ask)
	}
	return !wasEmpty
}

func (b *backlog) measure(ask func()) {
	ask()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isAsking = false
	b.isEmpty = time.Since(b.asked) < promptReply
}
