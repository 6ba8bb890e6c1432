package admin

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/sessionpb"
)

// ThinClient is a thin mount, a file command or a program on posixclient. Its name and version come from the client.
type ThinClient = lockstate.ThinClient

// ThinClients lists the thin clients, at most 500 for each member. It leaves out those of a member that does not reply
// in time, or that is too old to list them.
func (c *Client) ThinClients(ctx context.Context) []ThinClient {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	members := c.cluster.Members()
	lists := make([][]ThinClient, len(members))
	var wg sync.WaitGroup
	for i, m := range members {
		wg.Go(func() { lists[i] = c.thinClientsAt(ctx, m.Address) })
	}
	wg.Wait()
	return slices.Concat(lists...)
}

func (c *Client) thinClientsAt(ctx context.Context, addr string) (list []ThinClient) {
	conn, err := c.cluster.Conn(addr)
	if err != nil {
		return nil
	}
	reply, err := sessionpb.NewThinClientsClient(conn).List(ctx, &sessionpb.ThinClientsRequest{})
	if err != nil || json.Unmarshal(reply.GetJson(), &list) != nil {
		return nil
	}
	return list
}
