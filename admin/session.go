package admin

import (
	"context"
	"encoding/json"
	"time"

	"google.golang.org/grpc"

	"dfs/internal/base/errors"
	"dfs/internal/base/lockstate"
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

// Sessions lists the sessions by ascending id. The error is of KindNotSupported if the leader is of the first release.
func (c *Client) Sessions(ctx context.Context) ([]Session, error) {
	var list []Session
	err := c.askSessions(ctx, requestTimeout, func(ctx context.Context, leader sessionpb.SessionsClient) error {
		list = []Session{}
		for request := new(sessionpb.ListRequest); ; request.After = list[len(list)-1].ID {
			reply, err := leader.List(ctx, request)
			if err != nil {
				return err
			}
			var page []Session
			if err := json.Unmarshal(reply.GetJson(), &page); err != nil {
				return errors.New(errors.KindCorrupt, "the leader's list of sessions does not parse: %w", err)
			}
			if list = append(list, page...); !reply.GetMore() || len(page) == 0 {
				return nil
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for i := range list {
		list[i].ParseName()
	}
	return list, nil
}

// EvictSession ends a session. The leader stops renewing its lease, waits for the lease to expire, and fences it. The
// call returns when the session's locks are free.
//
// The session loses its dirty data and its file locks. A mount that still runs opens a new session.
// The error is of KindNotExist if there is no such session.
func (c *Client) EvictSession(ctx context.Context, id uint64) error {
	begun := false
	return c.askSessions(ctx, evictTimeout, func(ctx context.Context, leader sessionpb.SessionsClient) error {
		_, err := leader.Evict(ctx, &sessionpb.EvictRequest{Session: id})
		if begun && errors.Is(err, errors.KindNotExist) { // the previous leader has fenced it
			return nil
		}
		begun = begun || errors.Is(err, errors.KindUnavailable)
		return err
	})
}

// askSessions is callLeader for the session service.
func (c *Client) askSessions(ctx context.Context, timeout time.Duration,
	request func(context.Context, sessionpb.SessionsClient) error,
) error {
	err := c.callLeader(ctx, timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		return request(ctx, sessionpb.NewSessionsClient(conn))
	})
	if errors.Is(err, errors.KindNotImpl) {
		return errors.New(errors.KindNotSupported,
			"the leader runs a version that cannot show sessions or locks: upgrade it, or pass leadership to an upgraded node (dfs node stepdown)")
	}
	return err
}
