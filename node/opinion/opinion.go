// Package opinion asks the members whether pool data may be deleted, so that one machine's memory cannot decide that.
package opinion

import (
	"context"
	"slices"
	"sync"

	"dfs/internal/net/cluster"
)

// Opinion is what one member's replica says about a deletion.
type Opinion int

// The opinions.
const (
	Silent      Opinion = iota // the member has not replied, has replied with an error, or its replica lags
	Agrees                     // the data may go
	Overtaken                  // the deletion was ordered, but the pool needs the data again
	Contradicts                // the data is in use
)

// Tally has the ids of the members by their opinion, in order.
type Tally struct {
	Members map[Opinion][]string
	needed  int
}

// Poll asks all members at once. It returns when two agree, or when all calls of ask have ended. ask must end with its
// context. A cluster with one voter needs only one member, because it works without the others.
func Poll(ctx context.Context, members []cluster.Member, ask func(context.Context, cluster.Member) Opinion) Tally {
	t := Tally{Members: map[Opinion][]string{}, needed: 2}
	if voters := slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool { return !m.Voter }); len(voters) == 1 {
		t.needed = 1
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, m := range members {
		wg.Go(func() {
			opinion := ask(ctx, m)
			mu.Lock()
			defer mu.Unlock()
			if i, counted := slices.BinarySearch(t.Members[opinion], string(m.Node)); !counted { // it may have two addresses
				t.Members[opinion] = slices.Insert(t.Members[opinion], i, string(m.Node))
			}
			if t.Count(Agrees) >= t.needed {
				cancel()
			}
		})
	}
	wg.Wait()
	return t
}

// Count returns the number of members with an opinion.
func (t Tally) Count(o Opinion) int { return len(t.Members[o]) }

// Allows reports whether the data may be deleted. A silent member never counts as agreeing.
func (t Tally) Allows() bool {
	if hasObjection := t.Count(Contradicts)+t.Count(Overtaken) > 0; hasObjection {
		return t.Count(Agrees) >= 2
	}
	return t.Count(Agrees) >= t.needed
}

// Outvoted returns the only member that would delete the data, if two others contradict it.
func (t Tally) Outvoted() (member string, found bool) {
	if t.Count(Agrees) != 1 || t.Count(Contradicts) < 2 {
		return "", false
	}
	return t.Members[Agrees][0], true
}
