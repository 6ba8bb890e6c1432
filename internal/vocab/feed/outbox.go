package feed

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// sendDelay is how long a notice waits for others, to share a message with them.
	sendDelay = 10 * time.Millisecond
	// mergePeriod is the time within which further writes to a file become one notice. A watcher that looks at the file
	// after each notice takes the lock from its writer that often.
	mergePeriod = 500 * time.Millisecond
	// mergedFilesMax bounds the files whose writes are merged in one period.
	mergedFilesMax = 1024
)

// Outbox has a session's notices until its clerk sends them. It is safe for concurrent use. A nil Outbox is off.
type Outbox struct {
	isOn atomic.Bool
	wake func()

	mu       sync.Mutex
	queue    *Queue
	isDue    bool            // wake will be called, or was called since the last Take
	written  map[uint64]bool // the files with a Modify in this period, and whether held has a further one
	held     []Notice        // these wait for the end of the period, or for a notice that must follow them
	inPeriod bool
}

// NewOutbox returns an outbox that is off. It calls wake when Take is due.
func NewOutbox(wake func()) *Outbox {
	return &Outbox{wake: wake, written: map[uint64]bool{},
		queue: NewQueue("a writer has made more changes than it could announce")}
}

// IsOn reports whether notices are wanted.
func (o *Outbox) IsOn() bool { return o != nil && o.isOn.Load() }

// Obey turns the outbox on or off.
func (o *Outbox) Obey(d Demand) {
	o.isOn.Store(d.IsOn())
	if !d.IsOn() {
		o.TakeAll()
	}
}

// Add queues a notice, if notices are wanted.
func (o *Outbox) Add(n Notice) {
	if !o.IsOn() {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if isHeld, isRepeated := o.written[n.Ino]; n.Kind == Modify && isRepeated {
		if !isHeld {
			o.written[n.Ino] = true
			o.held = append(o.held, n)
		}
		return
	}
	o.releaseHeld()
	o.push(n)
	if n.Kind != Modify {
		delete(o.written, n.Ino)
	} else if len(o.written) < mergedFilesMax {
		o.written[n.Ino] = false
		o.beginPeriod()
	}
}

func (o *Outbox) push(n Notice) {
	o.queue.Push(n)
	if !o.isDue {
		o.isDue = true
		time.AfterFunc(sendDelay, o.wake)
	}
}

func (o *Outbox) releaseHeld() {
	for _, n := range o.held {
		o.written[n.Ino] = false
		o.push(n)
	}
	o.held = nil
}

func (o *Outbox) beginPeriod() {
	if !o.inPeriod {
		o.inPeriod = true
		time.AfterFunc(mergePeriod, o.endPeriod)
	}
}

// endPeriod queues the held notices, which are the first ones of the next period.
func (o *Outbox) endPeriod() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.inPeriod = false
	clear(o.written)
	if len(o.held) > 0 {
		o.releaseHeld()
		o.beginPeriod()
	}
}

// Take removes the notices that are ready to be sent.
func (o *Outbox) Take() []Notice {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.isDue = false
	return o.queue.Take(math.MaxInt)
}

// TakeAll is Take with the merged writes whose period has not ended.
func (o *Outbox) TakeAll() []Notice {
	o.mu.Lock()
	o.releaseHeld()
	o.mu.Unlock()
	return o.Take()
}

// Ending says why a file's handle is released.
type Ending int

const (
	// Closed means that the file's writer has asked for the release.
	Closed Ending = iota
	// Abandoned means that the writer has not asked. Such a release announces no CloseWrite, because the file may be
	// incomplete: a thin client, for one, continues to write through another node.
	Abandoned
)
