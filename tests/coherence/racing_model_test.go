package coherence

import (
	"sync"
	"sync/atomic"
)

// fileState is a file after one step of a racing writer.
type fileState struct {
	size       int64
	from, to   int64 // the step wrote the bytes [from, to)
	fill       byte  // with this value
	probe      int64 // the offset at which the step is visible
	mode       uint32
	uid        uint32
	links      uint64
	mtime      int64 // seconds; 0: unknown
	xattr      byte
	linkTarget int
	siblings   int // names that the writer has added to the directory
}

// endOfFile stands for the byte at an offset that the file does not reach.
const endOfFile = -1

// history is the sequence of states that one writer produces. A state is added before its step begins.
type history struct {
	mu       sync.Mutex
	states   []fileState
	returned atomic.Int64 // index of the last state whose step has returned
}

func (h *history) add(s fileState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.states = append(h.states, s)
}

// begun returns the states of all steps that have begun.
func (h *history) begun() []fileState {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.states
}

// byteAt returns the byte at off after the last of states, or endOfFile.
func byteAt(states []fileState, off int64) int64 {
	if off >= states[len(states)-1].size {
		return endOfFile
	}
	for i := len(states) - 1; i >= 0 && off < states[i].size; i-- {
		if s := states[i]; s.from <= off && off < s.to {
			return int64(s.fill)
		}
	}
	return 0
}
