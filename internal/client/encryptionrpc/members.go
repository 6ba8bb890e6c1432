// Package encryptionrpc is the client of the members' Encryption service.
package encryptionrpc

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/auth/vault"
	"dfs/internal/base/retry"
	"dfs/internal/net/cluster"
	"dfs/internal/net/transport"
	"dfs/internal/wire/encryptionpb"
)

const (
	askWait = 3 * time.Second
	// wrapsWait is a few times the pause between two members' meetings.
	wrapsWait = 20 * time.Second
	wrapsPoll = 100 * time.Millisecond
)

// Member is the reply of one member.
type Member struct {
	Address string
	State   *encryptionpb.MemberState // nil with an error
	Err     error                     // has transport.ErrLocked for a locked member
}

// Ask asks one member, on a connection of its own.
func Ask(ctx context.Context, dial transport.DialFunc, addr string) Member {
	ctx, cancel := context.WithTimeout(ctx, askWait)
	defer cancel()
	var dialErr atomic.Pointer[error] // gRPC keeps only its text
	conn, err := grpc.NewClient(cluster.DialTarget(addr), cluster.DialOptions(nil,
		func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dial(ctx, addr)
			if err != nil {
				dialErr.Store(&err)
			}
			return conn, err
		})...)
	if err != nil {
		return Member{Address: addr, Err: err}
	}
	defer func() { _ = conn.Close() }() // the call has ended
	state, err := encryptionpb.NewEncryptionClient(conn).Member(ctx, &encryptionpb.MemberRequest{})
	if cause := dialErr.Load(); err != nil && cause != nil {
		err = *cause
	}
	return Member{Address: addr, State: state, Err: err}
}

// Members asks the members in parallel.
func Members(ctx context.Context, dial transport.DialFunc, addrs []string) []Member {
	members := make([]Member, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() { members[i] = Ask(ctx, dial, addr) })
	}
	asking.Wait()
	return members
}

// AwaitWraps waits until the members that reply have done all that the roster with that sequence asks of them and of
// each other. It returns the addresses of the members that are silent, or have not finished within wrapsWait.
func AwaitWraps(ctx context.Context, dial transport.DialFunc, addrs []string, sequence uint64) (behind []string) {
	ctx, cancel := context.WithTimeout(ctx, wrapsWait)
	defer cancel()
	for {
		members := Members(context.WithoutCancel(ctx), dial, addrs)
		var unfinished []string
		addrs = nil
		for _, m := range members {
			if m.Err != nil {
				behind = append(behind, m.Address)
				continue
			}
			addrs = append(addrs, m.Address)
			if !hasFinished(m.State, members, sequence) {
				unfinished = append(unfinished, m.Address)
			}
		}
		if len(unfinished) == 0 || retry.Sleep(ctx, wrapsPoll) != nil {
			return append(behind, unfinished...)
		}
	}
}

func hasFinished(state *encryptionpb.MemberState, members []Member, sequence uint64) bool {
	if state.Sequence < sequence || state.Settings == nil {
		return false
	}
	isEncrypted := vault.State(state.Store).IsEncrypted()
	if isEncrypted && (state.Recovery != state.Settings.Recovery || state.Passphrase != state.Settings.HasPassphrase) {
		return false
	}
	return !slices.ContainsFunc(members, func(other Member) bool {
		if other.Err != nil || other.State.Node == state.Node {
			return false
		}
		lacksWrap := isEncrypted && !slices.Contains(state.UnlockedBy, other.State.Node)
		return lacksWrap || slices.Contains(state.Awaits, other.State.Node)
	})
}
