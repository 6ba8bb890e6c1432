package encryptionrpc

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/auth/vault"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/encryptionpb"
)

// Request is a change of the settings. An empty field stays unchanged.
type Request struct {
	Enable     bool
	Recovery   string // the public half of a new recovery key
	Manual     *bool
	Passphrase vault.Recipient
	CheckOnly  bool
}

func (r Request) toWire() *encryptionpb.ChangeRequest {
	out := &encryptionpb.ChangeRequest{Enable: r.Enable, Recovery: r.Recovery, Passphrase: r.Passphrase.Public,
		PassphraseIdentity: r.Passphrase.Identity, CheckOnly: r.CheckOnly}
	switch {
	case r.Manual == nil:
	case *r.Manual:
		out.Mode = encryptionpb.Mode_MODE_MANUAL
	default:
		out.Mode = encryptionpb.Mode_MODE_PEERS
	}
	return out
}

// Changed is the result of Change.
type Changed struct {
	Behind []string // the members that have not followed yet
}

// Change has the leader change the settings, and waits until the running members have followed. wait bounds the search
// for a leader.
func Change(ctx context.Context, target *config.Target, wait time.Duration, request Request) (changed Changed, _ error) {
	nodes, err := cluster.Dial(target.Addrs, cluster.Options{Dialer: target.Dial})
	if err != nil {
		return changed, err
	}
	defer nodes.Close()
	wait = max(wait, askWait)
	asking, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var reply *encryptionpb.ChangeResponse
	err = nodes.AskLeader(asking, wait, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		reply, err = encryptionpb.NewEncryptionClient(conn).Change(ctx, request.toWire())
		return err
	})
	if err != nil || request.CheckOnly {
		return changed, err
	}
	members := nodes.Members()
	behind := AwaitWraps(ctx, target.Dial, cluster.Addresses(members), reply.Sequence)
	for _, m := range members {
		if slices.Contains(behind, m.Address) {
			changed.Behind = append(changed.Behind, string(m.Node))
		}
	}
	return changed, nil
}
