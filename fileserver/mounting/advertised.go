package mounting

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/linkcheck"
)

// askAgainAfter is the pause between two questions to a given address that has not replied.
const askAgainAfter = 250 * time.Millisecond

// checkAdvertised starts to look for a node that replies at a given address, but not at the one that it advertises. A
// full mount finds the pool's disks only at the advertised ones. It warns as soon as it has found such a node.
//
// finish waits only for the nodes that have replied by then, so one that is down neither delays nor alarms.
func (c Config) checkAdvertised(ctx context.Context, nodes *cluster.Cluster) (finish func()) {
	if c.Warn == nil {
		return func() {}
	}
	asking, stopAsking := context.WithCancel(ctx)
	probing, stopProbing := context.WithCancel(ctx)
	check := advertisedCheck{connect: func(address string) linkcheck.Outcome {
		return linkcheck.Connect(probing, address)
	}}
	var warned sync.Once
	var asks sync.WaitGroup
	for _, address := range c.Target.Addrs {
		asks.Go(func() {
			info, err := askNode(asking, nodes, address)
			for err != nil && retry.Sleep(asking, askAgainAfter) == nil {
				info, err = askNode(asking, nodes, address)
			}
			if err != nil {
				return
			}
			if warning := check.judge(reply{address: address, info: info}); warning != "" {
				warned.Do(func() { c.Warn(warning) })
			}
		})
	}
	return func() {
		stopAsking()
		asks.Wait()
		stopProbing()
	}
}

// advertisedCheck connects to each advertised address at most once.
type advertisedCheck struct {
	connect func(address string) linkcheck.Outcome

	mu       sync.Mutex
	replies  []reply
	outcomes map[string]func() linkcheck.Outcome // by address; a call waits for the outcome
}

// judge returns a warning if the node that has replied cannot be reached at its advertised address, or else "".
func (a *advertisedCheck) judge(r reply) string {
	a.mu.Lock()
	a.replies = append(a.replies, r)
	a.mu.Unlock()
	members := r.info.Members
	own := slices.IndexFunc(members, func(m cluster.Member) bool { return m.Node == r.info.Node })
	if own < 0 || parse.SameAddress(members[own].Address, r.address) {
		return ""
	}
	var outcomes []func() linkcheck.Outcome
	for _, m := range members {
		outcomes = append(outcomes, a.start(m.Address))
	}
	if !outcomes[own]().FailsToConnect() {
		return ""
	}
	var unreached []string
	for i, m := range members {
		if outcomes[i]().FailsToConnect() {
			unreached = append(unreached, fmt.Sprintf("%s (node %s)", m.Address, m.Node))
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	slices.SortFunc(a.replies, func(x, y reply) int { return cmp.Compare(x.address, y.address) })
	return fmt.Sprintf("this machine cannot reach these addresses, which the nodes advertise: %s. "+
		"A full mount needs them for the leader and for large files: make them reachable, or %s",
		strings.Join(unreached, ", "), viaAdvice(a.replies))
}

func (a *advertisedCheck) start(address string) func() linkcheck.Outcome {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.outcomes == nil {
		a.outcomes = map[string]func() linkcheck.Outcome{}
	}
	if a.outcomes[address] == nil {
		var outcome linkcheck.Outcome
		done := make(chan struct{})
		go func() {
			defer close(done)
			outcome = a.connect(address)
		}()
		a.outcomes[address] = func() linkcheck.Outcome {
			<-done
			return outcome
		}
	}
	return a.outcomes[address]
}

// viaAdvice offers a thin mount through the nodes that have replied.
func viaAdvice(replies []reply) string {
	var addresses []string
	for _, r := range replies {
		addresses = append(addresses, r.address)
	}
	return "mount with --via " + strings.Join(addresses, ",")
}
