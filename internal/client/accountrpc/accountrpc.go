// Package accountrpc is the client of the leader's services Accounts and PublicLinks, for dfs user, dfs link and for shares.
package accountrpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/auth/account"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/net/cluster"
	"dfs/internal/wire/accountpb"
)

// Client follows the leader. It is safe for concurrent use.
type Client struct {
	// Wait bounds a call, with the search for a leader. Dial sets 30 s.
	Wait    time.Duration
	cluster *cluster.Cluster
}

// Dial connects at the first call. It refuses a plain cluster on another machine.
func Dial(target *config.Target) (*Client, error) {
	for _, addr := range target.Addrs {
		if target.Credentials == nil && !parse.IsLoopback(parse.Host(addr)) {
			return nil, account.ErrPlain()
		}
	}
	nodes, err := cluster.Dial(target.Addrs, cluster.Options{Dialer: target.Dial})
	if err != nil {
		return nil, err
	}
	return &Client{Wait: 30 * time.Second, cluster: nodes}, nil
}

// Close ends the connections.
func (c *Client) Close() { c.cluster.Close() }

// Members returns the addresses of the members that the client knows.
func (c *Client) Members() []string { return cluster.Addresses(c.cluster.Members()) }

type method[Q, R any] func(accountpb.AccountsClient, context.Context, Q, ...grpc.CallOption) (R, error)

func (c *Client) atLeader(ctx context.Context, call func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.Wait)
	defer cancel()
	return c.cluster.AskLeader(ctx, c.Wait, call)
}

func ask[Q, R any](ctx context.Context, c *Client, m method[Q, R], request Q) (reply R, err error) {
	err = c.atLeader(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		reply, err = m(accountpb.NewAccountsClient(conn), ctx, request)
		return err
	})
	return reply, err
}

// Activate activates accounts for good, or names the node or mount that is too old.
func (c *Client) Activate(ctx context.Context) error {
	_, err := ask(ctx, c, accountpb.AccountsClient.Activate, &accountpb.Empty{})
	return err
}

// Remove removes an account, and keeps its files.
func (c *Client) Remove(ctx context.Context, name string) error {
	_, err := ask(ctx, c, accountpb.AccountsClient.Remove, &accountpb.NameRequest{Name: name})
	return err
}

// LogIn fails with KindPermission for wrong credentials.
func (c *Client) LogIn(ctx context.Context, request *accountpb.LogInRequest) (*accountpb.Login, error) {
	return ask(ctx, c, accountpb.AccountsClient.LogIn, request)
}

// ChangeOwnPassword ends the account's logins, and returns a new one. A wrong old password gives KindPermission.
func (c *Client) ChangeOwnPassword(ctx context.Context, name, old, password string) (*accountpb.Login, error) {
	request := &accountpb.OwnPasswordRequest{Name: name, OldPassword: []byte(old), NewPassword: []byte(password)}
	return ask(ctx, c, accountpb.AccountsClient.ChangeOwnPassword, request)
}

// FindEnded returns those of the tickets that are no longer valid.
func (c *Client) FindEnded(ctx context.Context, tickets []string) ([]string, error) {
	reply, err := ask(ctx, c, accountpb.AccountsClient.FindEnded, &accountpb.Tickets{Tickets: tickets})
	return reply.GetTickets(), err
}
