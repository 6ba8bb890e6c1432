package setup

import (
	"cmp"
	"context"
	stderrors "errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"dfs/admin"
	"dfs/blockstore"
	"dfs/blockstore/raftstore"
	"dfs/internal/auth/pki"
	"dfs/internal/base/errors"
	"dfs/internal/base/parse"
	"dfs/internal/base/retry"
	"dfs/internal/client/config"
	"dfs/node"
	"dfs/wal"
)

const (
	// membersPoll is how often a node asks again while it waits for the cluster.
	membersPoll = 250 * time.Millisecond
	// addressesPoll is how often a running node compares the member list with the addresses in its configuration.
	// Each comparison wakes an idle node.
	addressesPoll = time.Second
	// joinAttempts bounds the attempts of dfs join that fail for a cause that may pass.
	joinAttempts = 3
)

// Configure completes the options of a node from its configuration: the credentials, and how the node finds its cluster.
func Configure(opt *node.Options, c *config.Config) error {
	creds, err := pki.LoadCredentials(c.CredentialsDir())
	if err != nil {
		return err
	}
	if id := creds.Identity(); !id.Role.IsServer() {
		return errors.New(errors.KindInvalid, "%s holds the credentials of %s, not of a node: dfs init or dfs join makes a node", c.Dir, id)
	}
	opt.Credentials = creds
	return cmp.Or(FindCluster(opt, c), checkWritable(opt.Data))
}

// FindCluster says in opt whether the node founds a cluster or joins one. An encrypted node repeats it once opt.Data is
// its unlocked store.
func FindCluster(opt *node.Options, c *config.Config) error {
	own := cmp.Or(opt.Advertise, opt.Listen)
	opt.Bootstrap = nil // the first call may have seen a stale mark
	if len(opt.Join) == 0 {
		opt.Join = slices.DeleteFunc(c.Addresses(), func(addr string) bool { return parse.SameAddress(addr, own) })
	}
	switch {
	case isFounder(opt.Data):
		opt.Join, opt.Bootstrap = nil, map[blockstore.NodeID]string{opt.ID: own}
	case len(opt.Join) == 0 && !hasRun(opt.Data):
		return errors.New(errors.KindInvalid, "the data directory %s is empty, and %s names no other node to copy from: "+
			"is the data disk mounted? If it is dead, mount a new one, and run: dfs node adopt --disk DIR, with each pool disk",
			opt.Data, c.File())
	}
	return nil
}

// Attend does a running node's chores until ctx ends. It makes the node a voter, and keeps the addresses in its
// configuration current.
func Attend(ctx context.Context, replica *raftstore.Node, c *config.Config, log *slog.Logger) {
	var joining sync.WaitGroup
	joining.Go(func() { joinInBackground(ctx, replica, c, log) })
	warn := once(log, "cannot store the members' addresses")
	for stored := []string(nil); retry.Sleep(ctx, addressesPoll) == nil; {
		var addrs []string
		for _, m := range replica.Members() {
			addrs = append(addrs, m.Address)
		}
		if slices.Equal(addrs, stored) {
			continue
		}
		if err := c.RememberMembers(addrs); err != nil {
			warn(err)
		} else {
			stored = addrs
		}
	}
	joining.Wait()
}

// joinInBackground returns when the node votes.
func joinInBackground(ctx context.Context, replica *raftstore.Node, c *config.Config, log *slog.Logger) {
	warn := once(log, "this node does not vote")
	backoff := retry.Backoff{Min: membersPoll, Max: 10 * time.Second}
	votes := func(m raftstore.Member) bool { return m.Self && m.Voter }
	for backoff.Wait(ctx) == nil && !slices.ContainsFunc(replica.Members(), votes) {
		status := replica.Status()
		node := Node{Config: c, ID: string(status.Node), Address: status.Address}
		err := node.becomeVoter(ctx, func(Progress) {})
		if err == nil {
			log.Info("this node votes")
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		warn(err)
	}
}

// once returns a function that logs an error unless it equals the previous one.
func once(log *slog.Logger, message string) func(error) {
	last := ""
	return func(err error) {
		if err.Error() != last {
			last = err.Error()
			log.Warn(message, "because", err)
		}
	}
}

// Progress is a step on a node's way to a vote.
type Progress struct {
	admin.Event
	StoredBytes uint64 // in the cluster, when the copy began
}

// AwaitVote returns when the node, which must be running, has copied the data and votes. The node works toward that by
// itself as well, so it goes on if ctx ends. But the node never removes a lost member by itself.
func (n *Node) AwaitVote(ctx context.Context, progress func(Progress)) (err error) {
	for range joinAttempts {
		err = n.becomeVoter(ctx, progress)
		if !errors.Is(err, errors.KindBusy) {
			break
		}
	}
	if ctx.Err() != nil && n.Replaces {
		return errors.New(errors.KindInterrupted, "interrupted; repeat this command to finish the replacement")
	}
	if ctx.Err() != nil {
		return errors.New(errors.KindInterrupted, "interrupted; node %s goes on copying, and then votes (see: dfs status)", n.ID)
	}
	return err
}

// becomeVoter adds a running node to its cluster, unless it votes already. It neither moves a voter nor brings back a
// node that was removed.
func (n *Node) becomeVoter(ctx context.Context, progress func(Progress)) error {
	id, addr := n.ID, n.Address
	client, err := dialAdmin(ctx, n.Config)
	if err != nil {
		return err
	}
	defer client.Close()
	status, err := client.StatusWithLeader(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(status.Nodes, func(n admin.Node) bool { return n.ID == id && n.Voter && n.Details != nil }) {
		progress(Progress{Step: admin.StepPromoted, Node: id, Address: addr})
		return nil
	}
	if slices.ContainsFunc(status.Others, func(n admin.Node) bool { return n.ID == id && n.Applied > 0 }) {
		return errors.New(errors.KindPermission, "node %s was removed from the cluster: to use the machine again, stop the node, "+
			"and run dfs join --force, which says how to move the old data aside", id)
	}
	var stored uint64
	if status.Leader != nil {
		stored = status.Leader.Space.UsedBlocks * wal.BlockSize
	}
	report := func(e admin.Event) { progress(Progress{e, stored}) }
	lost := slices.IndexFunc(status.Nodes, func(m admin.Node) bool {
		return m.Details == nil && (m.ID == id || parse.SameAddress(m.Address, addr))
	})
	if n.Replaces && lost >= 0 {
		err := client.ReplaceNode(ctx, status.Nodes[lost].ID, id, addr, report)
		if !stderrors.Is(err, admin.ErrReplacesItself) { // else the member is this node, which was still starting
			return err
		}
	}
	return client.AddNode(ctx, id, addr, report)
}

func dialAdmin(ctx context.Context, c *config.Config) (*admin.Client, error) {
	target, err := c.Target(nil)
	if err != nil {
		return nil, err
	}
	return admin.Dial(ctx, target.Addrs, admin.Options{Dial: target.Dial})
}
