package pagemem

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// Mapping is one huge page that the garbage collector unmaps. A slice of Bytes does not keep it mapped: whoever uses
// one must keep the Mapping reachable, if need be with runtime.KeepAlive.
type Mapping struct{ Bytes []byte }

// Mappings reuses a limited number of Mappings. It is safe for concurrent use. The limit is needed because the garbage
// collector does not count their memory, and so does not hurry to free it.
type Mappings struct {
	limit  int32
	mapped *atomic.Int32 // apart, so that a cleanup does not keep the free ones reachable
	free   sync.Pool
}

// NewMappings returns a source of at most limit Mappings at a time.
func NewMappings(limit int32) *Mappings { return &Mappings{limit: limit, mapped: new(atomic.Int32)} }

// Get returns a Mapping of unspecified content, or nil if none is available. The caller owns it until Put. One that is
// never put back counts against the limit until it is unreachable.
func (ms *Mappings) Get() *Mapping {
	if m, ok := ms.free.Get().(*Mapping); ok {
		return m
	}
	mapped := ms.mapped
	if mapped.Add(1) > ms.limit {
		mapped.Add(-1)
		return nil
	}
	bytes, err := Map(HugePage)
	if err != nil {
		mapped.Add(-1)
		return nil
	}
	m := &Mapping{bytes}
	runtime.AddCleanup(m, func(bytes []byte) {
		Unmap(bytes)
		mapped.Add(-1)
	}, bytes)
	return m
}

// Put gives m to a later Get. Nobody may use its bytes any more.
func (ms *Mappings) Put(m *Mapping) { ms.free.Put(m) }
