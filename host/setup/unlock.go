package setup

import (
	"context"
	stderrors "errors"
	"slices"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/client/config"
	"dfs/internal/client/encryptionrpc"
	"dfs/internal/net/transport"
)

// introduceWait is how long locked members get to unlock each other at new addresses.
const introduceWait = 10 * time.Second

// Introduce tells this machine's member of an encrypted cluster that the others are at target.Addrs, and
// gives them time to unlock each other. A member learns new addresses from the log only once it is unlocked.
func Introduce(ctx context.Context, target *config.Target) error {
	if !IsEncrypted(target.Config) {
		return nil
	}
	isLocked := func(m encryptionrpc.Member) bool { return stderrors.Is(m.Err, transport.ErrLocked) }
	sawLocked := map[string]bool{}
	isStarting := func(m encryptionrpc.Member) bool { return m.Err != nil && sawLocked[m.Address] }
	for began := time.Now(); time.Since(began) < introduceWait; {
		members := encryptionrpc.Members(ctx, target.Dial, target.Addrs)
		for _, m := range members {
			sawLocked[m.Address] = sawLocked[m.Address] || isLocked(m)
		}
		if !slices.ContainsFunc(members, isStarting) {
			return nil
		}
		known := slices.Concat(target.Config.Addresses(), target.Addrs)
		if err := target.Config.RememberMembers(slices.Compact(slices.Sorted(slices.Values(known)))); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, membersPoll); err != nil {
			return err
		}
	}
	return nil // the caller's next step names the members that are still locked
}

// AwaitWraps returns when the running members of an encrypted cluster can unlock this node, and this node them.
func (n *Node) AwaitWraps(ctx context.Context) error {
	if !IsEncrypted(n.Config) {
		return nil
	}
	target, err := n.Config.Target(nil)
	if err == nil {
		encryptionrpc.AwaitWraps(ctx, target.Dial, target.Addrs, 0) // dfs status names the members that are behind
	}
	return err
}
