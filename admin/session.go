package admin

import (
	"context"
	"time"

	"dfs/internal/vocab/lockstate"
	"dfs/internal/wire/sessionpb"
)

// evictTimeout covers the longest lease, and the time that the leader gives a new session to reclaim its locks.
const evictTimeout = 5 * time.Minute

type (
	// Session is the session of a mount, or of a node's service for thin clients. Its texts come from the client.
	Session = lockstate.Session
	// SessionUsage is what a session reports about once a second.
	SessionUsage = lockstate.Usage
	// SessionCounters are a session's cumulative bytes, operations and latencies.
	SessionCounters = lockstate.Counters
)

// Sessions lists the sessions by ascending id.
func (c *Client) Sessions(ctx context.Context) ([]Session, error) {
	var list []Session
	err := c.sessionService(requestTimeout).call(ctx, func(ctx context.Context, leader sessionpb.SessionsClient) (err error) {
		list, err = listSessions(ctx, leader)
		return err
	})
	if err != nil {
		return nil, err
	}
	for i := range list {
		list[i].ParseName()
	}
	return list, nil
}

// listSessions reads all pages of one leader's list.
func listSessions(ctx context.Context, leader sessionpb.SessionsClient) ([]Session, error) {
	list := []Session{}
	for request := new(sessionpb.ListRequest); ; request.After = list[len(list)-1].ID {
		reply, err := leader.List(ctx, request)
		if err != nil {
			return nil, err
		}
		page, err := decode[[]Session](reply.GetJson(), "the leader's list of sessions")
		if err != nil {
			return nil, err
		}
		list = append(list, *page...)
		if !reply.GetMore() || len(*page) == 0 {
			return list, nil
		}
	}
}

// EvictSession ends a session. The leader stops renewing its lease, waits for the lease to expire, and fences it. The
// call returns when the session's locks are free.
//
// The session loses its dirty data and its file locks. A mount that still runs opens a new session.
// The error is of KindNotExist if there is no such session.
func (c *Client) EvictSession(ctx context.Context, id uint64) error {
	request := &sessionpb.EvictRequest{Session: id}
	return askToDelete(ctx, c.sessionService(evictTimeout), sessionpb.SessionsClient.Evict, request)
}

func (c *Client) sessionService(timeout time.Duration) service[sessionpb.SessionsClient] {
	return service[sessionpb.SessionsClient]{c, sessionpb.NewSessionsClient, timeout, nil}
}
