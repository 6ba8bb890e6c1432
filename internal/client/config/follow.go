package config

import (
	"cmp"
	"context"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/client/enrol"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
)

const (
	// followEvery is the time between two queries of the member list, and bounds each.
	followEvery = 30 * time.Second
	// firstQueryWait is how long a short command may be held up by the first query.
	firstQueryWait = 500 * time.Millisecond
)

// Follow keeps the configuration's member list and certificate current until stop is called. It does nothing for a plain
// cluster. Failures are not reported: both are tried again, and the caller's own calls show what is wrong.
func (t *Target) Follow() (stop func()) {
	if t.Config == nil {
		return func() {}
	}
	known := func() []string { return distinct(t.Addrs, t.Config.Addresses()) }
	stopRenewing := (&enrol.Renewer{Credentials: t.Credentials, Addrs: known, Dial: t.Dial}).Start()
	stopLearning := enrol.Background(firstQueryWait, func(ctx context.Context, first chan<- struct{}) {
		_ = t.learnMembers(ctx, t.Addrs)
		close(first)
		for retry.Sleep(ctx, followEvery) == nil {
			_ = t.learnMembers(ctx, known())
		}
	})
	return func() {
		stopLearning()
		stopRenewing()
	}
}

// RememberMembers stores a member list that a connection has learned. Follow alone would lose the cluster if all
// nodes that it knows died between two of its queries.
func (t *Target) RememberMembers(addrs []string) {
	if t.Config != nil {
		_ = t.Config.RememberMembers(addrs) // as in Follow
	}
}

// learnMembers waits for a leader, since a node without one may have been removed long ago, and stores the member list
// and the addresses of its host names. It does not wait for a network.
func (t *Target) learnMembers(ctx context.Context, seeds []string) error {
	ctx, cancel := context.WithTimeout(ctx, followEvery)
	defer cancel()
	nodes, err := cluster.Dial(seeds, cluster.Options{Dialer: t.Dial})
	if err != nil {
		return err
	}
	defer nodes.Close()
	if err := nodes.Refresh(ctx); err != nil || nodes.IsCutOff() {
		return err
	}
	if _, _, err := nodes.Leader(ctx); err != nil {
		return err
	}
	members := cluster.Addresses(nodes.Members())
	return cmp.Or(t.Config.RememberMembers(members), transport.StoreHosts(ctx, t.Config.CredentialsDir(), members))
}
