package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"dfs/internal/base/pagemem"
)

// tailCache holds the newest consecutive entries by reference. It evicts the oldest when it exceeds bytesMax, and all
// of them after an idle period.
type tailCache struct {
	bytesMax int64

	mu     sync.RWMutex
	logs   []raft.Log // the entries begin at start; earlier slots are cleared
	start  int
	bytes  int64
	idle   pagemem.IdleTimer
	closed bool
}

// cacheEntryBytes is roughly the memory of an entry without its data.
const cacheEntryBytes = 96

func costOf(l *raft.Log) int64 { return int64(cap(l.Data)+cap(l.Extensions)) + cacheEntryBytes }

func (c *tailCache) init(bytesMax int64, idle time.Duration) {
	c.bytesMax, c.idle = bytesMax, pagemem.IdleTimer{Period: idle, Lock: &c.mu, Release: c.reset}
}

// add appends entries. If they do not follow the newest one, the cache is emptied first.
func (c *tailCache) add(logs []*raft.Log) {
	if c.bytesMax <= 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return
	}
	if n := len(c.logs); n > c.start && c.logs[n-1].Index+1 != logs[0].Index {
		c.reset()
	}
	for _, l := range logs {
		c.logs = append(c.logs, *l)
		c.bytes += costOf(l)
	}
	for c.bytes > c.bytesMax {
		c.popFront()
	}
	c.compact()
	c.idle.Touch()
}

func (c *tailCache) popFront() {
	c.bytes -= costOf(&c.logs[c.start])
	c.logs[c.start] = raft.Log{}
	c.start++
}

// compact moves the entries to the front once more than half of the slots are empty.
func (c *tailCache) compact() {
	if c.start == len(c.logs) {
		c.logs, c.start = c.logs[:0], 0
	} else if c.start > 64 && c.start > len(c.logs)/2 {
		n := copy(c.logs, c.logs[c.start:])
		clear(c.logs[n:])
		c.logs, c.start = c.logs[:n], 0
	}
}

func (c *tailCache) reset() { c.logs, c.start, c.bytes = nil, 0, 0 }

func (c *tailCache) get(index uint64, out *raft.Log) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.start == len(c.logs) || index < c.logs[c.start].Index || index > c.logs[len(c.logs)-1].Index {
		return false
	}
	*out = c.logs[c.start+int(index-c.logs[c.start].Index)]
	return true
}

// first returns the oldest cached index, or 0.
func (c *tailCache) first() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.start == len(c.logs) {
		return 0
	}
	return c.logs[c.start].Index
}

func (c *tailCache) drop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reset()
}

// dropFrom evicts the entries at and above from.
func (c *tailCache) dropFrom(from uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(c.logs)
	for n > c.start && c.logs[n-1].Index >= from {
		n--
		c.bytes -= costOf(&c.logs[n])
		c.logs[n] = raft.Log{}
	}
	c.logs = c.logs[:n]
	c.compact()
}

// dropBefore evicts the entries below before.
func (c *tailCache) dropBefore(before uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.start < len(c.logs) && c.logs[c.start].Index < before {
		c.popFront()
	}
	c.compact()
}

func (c *tailCache) size() int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.bytes
}

func (c *tailCache) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.reset()
	c.idle.Stop()
}
