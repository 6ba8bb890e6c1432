package lockserver

import (
	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
)

func (c *SessionClerk) sendClaims(k *connection) error {
	if k.opening != nil {
		return c.finishOpening(k.opening)
	}
	for _, piece := range c.claims(k) {
		if err := k.stream.Send(&ClientMsg{Claims: &piece}); err != nil {
			return err
		}
	}
	return nil
}

// claim tells what is held and takes the answer.
func (c *SessionClerk) claim(k *connection) error {
	if err := c.sendClaims(k); err != nil {
		return err
	}
	for {
		m, err := k.stream.Recv()
		if err != nil {
			return err
		}
		k.hear()
		if m.Claimed != nil {
			if err := c.claimed(k, m); err != nil {
				return err
			}
			c.take(k, m) // revokes may have come with it, and are not sent twice
			return nil
		}
	}
}

// claims lists everything that is held, in pieces of bounded size.
func (c *SessionClerk) claims(k *connection) []Claims {
	c.mu.Lock()
	defer c.mu.Unlock()
	pieces := []Claims{{}}
	items := 0
	piece := func() *Claims {
		if items++; items%messageItemsMax == 0 {
			pieces = append(pieces, Claims{})
		}
		return &pieces[len(pieces)-1]
	}
	for id, mode := range c.table.dormant.claim {
		p := piece()
		p.Locks = append(p.Locks, Claim{ID: id, Mode: mode})
		k.claims = append(k.claims, id)
	}
	for _, l := range c.table.locks {
		l.asked, l.relIndex, l.untold = None, 0, false
		switch {
		case l.mode == None && l.toldOpen:
			p := piece()
			p.Locks = append(p.Locks, Claim{ID: l.id, Open: true})
		case l.mode != None && (l.number != 0 || !c.implicit(l.id)):
			p := piece()
			p.Locks = append(p.Locks, Claim{ID: l.id, Mode: l.mode})
			l.claimed = l.mode
			k.claims = append(k.claims, l.id)
		}
	}
	for _, r := range c.table.ranges {
		r.given.runs(func(first, count uint64) {
			p := piece()
			p.Given = append(p.Given, IDRun{LockID(r.First + first), count})
		})
	}
	for id := range c.table.early {
		p := piece()
		p.Given = append(p.Given, IDRun{id, 1})
	}
	c.files.claiming()
	for id, held := range c.files.held {
		for _, h := range held {
			p := piece()
			p.Files = append(p.Files, FileClaim{id, h.FileLock})
		}
	}
	last := &pieces[len(pieces)-1]
	last.Floor, last.Done = c.table.floor, true
	return pieces
}

// claimed takes the new numbers of what was claimed, tells what was released since
// the claims were made, and asks for what is waited for.
func (c *SessionClerk) claimed(k *connection, m *ServerMsg) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.Epoch != c.epoch || c.conn != k || m.Claimed.Count != uint64(len(k.claims)) {
		return errors.New(errors.KindUnavailable, "the lock service accepted %d of %d claims in epoch %d: claiming again",
			m.Claimed.Count, len(k.claims), m.Epoch)
	}
	k.attached, c.connectErr = true, nil
	for i, id := range k.claims {
		number := m.Claimed.First + uint64(i)
		c.newest = max(c.newest, number)
		l := c.table.locks[id]
		if l == nil {
			c.table.dormant.renumber(id, number)
			continue
		}
		if l.number == 0 {
			c.leaveRangeLocked(l)
		}
		l.number = number
		claimed := l.claimed
		l.claimed = None
		if l.mode < claimed {
			c.tellReleaseLocked(l)
		}
		c.tidyLocked(l)
	}
	k.claims, c.table.dormant.areClaimed = nil, false
	for _, l := range c.table.locks {
		if l.untold { // held by its range when the claims were made, so not named in them
			c.tellReleaseLocked(l)
			c.tidyLocked(l)
		}
		c.serveLocked(l)
	}
	c.files.resend(&c.out)
	chans.Wake(c.wake)
	c.o.Logger.Info("connected to the lock service", "session", c.ses.Writer, "epoch", c.epoch, "claims", m.Claimed.Count)
	return nil
}

// sendsSlowly reports whether the claims may still be on their way. Those of 200,000 locks take over a megabyte.
func (c *SessionClerk) sendsSlowly() bool { return c.o.Link.Sending() && c.o.Link.Slow() }
