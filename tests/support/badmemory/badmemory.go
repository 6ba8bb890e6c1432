// Package badmemory changes a running replica's state as bad memory would.
package badmemory

import (
	"reflect"
	"sync"

	"dfs/blockstore"
)

// Replica is a *raftstore.Node. It is an interface so that the tests of that package can import this one.
type Replica interface {
	View(f func(state *blockstore.State, applied uint64))
}

// Damage calls change under the exclusive lock of the replica's state, so that the change is no data race.
// It finds that lock by reflection, because the product offers no way to change a state outside the log.
func Damage(replica Replica, change func(state *blockstore.State)) {
	var state *blockstore.State
	replica.View(func(s *blockstore.State, _ uint64) { state = s })
	field := reflect.ValueOf(replica).Elem().FieldByName("applier").Elem().FieldByName("mu")
	if field.Type() != reflect.TypeFor[sync.RWMutex]() {
		panic("the applier's lock has another type")
	}
	mu := (*sync.RWMutex)(field.Addr().UnsafePointer())
	mu.Lock()
	defer mu.Unlock()
	change(state)
}
