package console

import (
	"context"
	"sync"

	"dfs/admin"
)

// Connection is a Cluster that dials at its first use, so that a node's start waits for no other node.
type Connection struct {
	Addr    string // of any node
	Options admin.Options

	mu     sync.Mutex
	client *admin.Client
}

var _ Cluster = (*Connection)(nil)

// ask dials if necessary, and calls query.
func ask[T any](ctx context.Context, c *Connection, query func(*admin.Client, context.Context) (T, error)) (result T, err error) {
	c.mu.Lock()
	if err = ctx.Err(); err == nil && c.client == nil {
		c.client, err = admin.Dial(ctx, []string{c.Addr}, c.Options)
	}
	client := c.client
	c.mu.Unlock()
	if err != nil {
		return result, err
	}
	return query(client, ctx)
}

// Status implements Cluster.
func (c *Connection) Status(ctx context.Context) (*admin.Status, error) {
	return ask(ctx, c, (*admin.Client).Status)
}

// Sessions implements Cluster.
func (c *Connection) Sessions(ctx context.Context) ([]admin.Session, error) {
	return ask(ctx, c, (*admin.Client).Sessions)
}

// ThinClients implements Cluster.
func (c *Connection) ThinClients(ctx context.Context) []admin.ThinClient {
	list, _ := ask(ctx, c, func(client *admin.Client, ctx context.Context) ([]admin.ThinClient, error) {
		return client.ThinClients(ctx), nil
	}) // the other queries report a failed dial
	return list
}

// Locks implements Cluster.
func (c *Connection) Locks(ctx context.Context, withPaths bool) (*admin.Locks, error) {
	return ask(ctx, c, func(client *admin.Client, ctx context.Context) (*admin.Locks, error) {
		return client.Locks(ctx, withPaths)
	})
}

// Snapshots implements Cluster.
func (c *Connection) Snapshots(ctx context.Context) ([]admin.Snapshot, error) {
	return ask(ctx, c, (*admin.Client).Snapshots)
}

// Close closes the connections. Call it after the context of the queries has ended.
func (c *Connection) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.client != nil {
		c.client.Close()
	}
}
