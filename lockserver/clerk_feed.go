package lockserver

import (
	"slices"

	"dfs/internal/base/compat"
	"dfs/internal/base/feed"
)

// The feed is no part of the API, so the released types have it behind ports.
type (
	announcementPort = compat.Port[feed.Announcement] // of ClientMsg
	demandPort       = compat.Port[feed.Demand]       // of ServerMsg
	outboxPort       = compat.Port[*feed.Outbox]      // of SessionClerk
	publisherPort    = compat.Port[publisher]         // of Server
)

func (c *SessionClerk) outbox() *feed.Outbox { return compat.Inside(c.outboxPort) }

// obeyLocked takes the leader's demand, if its message has one.
func (c *SessionClerk) obeyLocked(m *ServerMsg) {
	if demand := compat.Inside(m.demandPort); demand != 0 {
		c.outbox().Obey(demand)
		c.out.announcementPort = compat.NewPort(feed.Announcement{Obeyed: demand})
	}
}

// announce sends the notices. The caller has collected m, and sends it next. So the leader has the notice of a change
// before the release that lets another session build on that change.
func (c *SessionClerk) announce(stream ClientStream, m *ClientMsg) error {
	if compat.Inside(m.announcementPort).Obeyed != 0 {
		if err := stream.Send(&ClientMsg{announcementPort: m.announcementPort}); err != nil {
			return err
		}
	}
	take := c.outbox().Take
	if m.End != nil {
		take = c.outbox().TakeAll
	}
	for notices := range slices.Chunk(take(), feed.BatchMax) {
		if err := stream.Send(&ClientMsg{announcementPort: compat.NewPort(feed.Announcement{Notices: notices})}); err != nil {
			return err
		}
	}
	return nil
}
