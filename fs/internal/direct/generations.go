package direct

import (
	"sync"

	"dfs/wal"
)

// generations translates between the queue's generations and the log's. An operation needs its generation at Add,
// before the log has chosen one. So each waiting operation gets a generation to itself, and many of these later map to
// one of the log. While the queue is empty, both advance in step.
type generations struct {
	mu      sync.Mutex
	durable pair
	pending []pair // one for each of the log's generations, ascending
}

// pair says that the queue's generations up to own are durable when the log's generation is.
type pair struct{ own, log wal.Gen }

// lastSent returns the generations of the last operation that has reached the log.
func (g *generations) lastSent() pair {
	g.mu.Lock()
	defer g.mu.Unlock()
	return *g.last()
}

func (g *generations) last() *pair {
	if len(g.pending) == 0 {
		return &g.durable
	}
	return &g.pending[len(g.pending)-1]
}

// sent notes an operation that has waited.
func (g *generations) sent(p pair) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last := g.last(); last.log == p.log {
		*last = p
	} else {
		g.pending = append(g.pending, p)
	}
}

// passed returns the generation of an operation that went straight into a generation of the log.
func (g *generations) passed(log wal.Gen) wal.Gen {
	g.mu.Lock()
	defer g.mu.Unlock()
	if last := g.last(); last.log != log {
		advance := log - last.log
		g.pending = append(g.pending, pair{own: last.own + advance, log: log})
	}
	return g.last().own
}

// durableAt returns the newest durable generation, given the log's. It forgets the pairs before.
func (g *generations) durableAt(log wal.Gen) wal.Gen {
	g.mu.Lock()
	defer g.mu.Unlock()
	for len(g.pending) > 0 && g.pending[0].log <= log {
		g.durable = g.pending[0]
		g.pending = g.pending[1:]
	}
	return g.durable.own
}

// inLog returns a generation of the log that covers own, which has been sent.
func (g *generations) inLog(own wal.Gen) wal.Gen {
	g.mu.Lock()
	defer g.mu.Unlock()
	if own <= g.durable.own {
		return g.durable.log
	}
	for _, p := range g.pending {
		if own <= p.own {
			return p.log
		}
	}
	return g.last().log
}
