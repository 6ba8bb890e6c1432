package lockserver

import (
	"slices"

	"dfs/internal/vocab/feed"
)

// Outbox implements Clerk.
func (c *SessionClerk) Outbox() *feed.Outbox { return c.outbox }

// obeyLocked takes the leader's demand, if its message has one.
func (c *SessionClerk) obeyLocked(m *ServerMsg) {
	if m.Demand != 0 {
		c.outbox.Obey(m.Demand)
		c.out.Announcement = feed.Announcement{Obeyed: m.Demand}
	}
}

// announce sends the notices. The caller has collected m, and sends it next. So the leader has the notice of a change
// before the release that lets another session build on that change.
func (c *SessionClerk) announce(stream ClientStream, m *ClientMsg) error {
	if m.Announcement.Obeyed != 0 {
		if err := stream.Send(&ClientMsg{Announcement: m.Announcement}); err != nil {
			return err
		}
	}
	take := c.outbox.Take
	if m.End != nil {
		take = c.outbox.TakeAll
	}
	for notices := range slices.Chunk(take(), feed.BatchMax) {
		if err := stream.Send(&ClientMsg{Announcement: feed.Announcement{Notices: notices}}); err != nil {
			return err
		}
	}
	return nil
}
