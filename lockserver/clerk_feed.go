package lockserver

import (
	"slices"

	"dfs/internal/vocab/feed"
)

func (c fileServerClerk) Outbox() *feed.Outbox { return c.outbox }

// obeyLocked takes the leader's demand, if its message has one.
func (c *SessionClerk) obeyLocked(m *ServerMsg) {
	if m.demand != 0 {
		c.outbox.Obey(m.demand)
		c.out.announcement = feed.Announcement{Obeyed: m.demand}
	}
}

// announce sends the notices. The caller has collected m, and sends it next. So the leader has the notice of a change
// before the release that lets another session build on that change.
func (c *SessionClerk) announce(stream ClientStream, m *ClientMsg) error {
	if m.announcement.Obeyed != 0 {
		if err := stream.Send(&ClientMsg{announcement: m.announcement}); err != nil {
			return err
		}
	}
	take := c.outbox.Take
	if m.End != nil {
		take = c.outbox.TakeAll
	}
	for notices := range slices.Chunk(take(), feed.BatchMax) {
		if err := stream.Send(&ClientMsg{announcement: feed.Announcement{Notices: notices}}); err != nil {
			return err
		}
	}
	return nil
}
