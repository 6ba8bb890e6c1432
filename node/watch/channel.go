package watch

import (
	"slices"
	"time"

	"dfs/admin"
	"dfs/node/observe/notify"
)

const (
	// retryMax bounds the wait after a failed delivery, which doubles with each failure.
	retryMax = 15 * time.Minute
	// ping is the event of a heartbeat.
	ping notify.Event = "ping"
)

// channel is one member's state for one target.
type channel struct {
	id       string
	settings notify.Settings
	version  uint64 // of the target's catalog entry

	shared    tracker   // of the leader's messages
	recorded  uint64    // the revision of shared that the catalog has
	frozen    bool      // the catalog has an unreadable send log, which must stay as it is
	alone     tracker   // of this node's messages about a missing leader
	lastAlone time.Time // when this node last saw no leader, or started

	busy      bool
	notBefore time.Time
	retryWait time.Duration
}

// delivery is one attempt to send a message.
type delivery struct {
	channel    *channel
	tracker    *tracker
	event      notify.Event
	status     *admin.Status
	problems   []problem
	unlocks    []admin.Unlock     // the news of the event Unlock
	massChange *notify.MassChange // of the event Mass
	began      time.Time
	err        error
}

func (d delivery) compose(node string) notify.Message {
	if d.event == notify.Mass {
		return d.massChange.Compose(node, d.status, d.began)
	}
	return notify.Compose(d.event, node, d.status, d.began, d.unlocks...)
}

// isListed reports whether s counts the node as a member, or knows no members. A removed node must stay quiet.
func isListed(node string, s *admin.Status) bool {
	return slices.ContainsFunc(s.Nodes, func(n admin.Node) bool { return n.ID == node || n.ID == "" })
}

// step takes a reading, and returns the delivery to start, or nil.
func (c *channel) step(reading *admin.Status, leads bool, now time.Time) *delivery {
	s := *reading // a message that arrives must not say that messages fail
	s.Warnings = slices.DeleteFunc(slices.Clone(s.Warnings), func(w admin.Warning) bool {
		return w.Kind == admin.WarnNotify && w.Subject == c.id
	})
	d := delivery{tracker: &c.shared}
	if !c.settings.Heartbeat {
		d = c.nextMessage(&s, leads, now)
	} else if leads && s.Verdict == admin.Healthy && !s.Full {
		d.event = ping
	}
	if d.event == "" || c.busy || now.Before(c.notBefore) {
		return nil
	}
	d.channel, d.status, d.began = c, &s, now
	return &d
}

func (c *channel) nextMessage(s *admin.Status, leads bool, now time.Time) delivery {
	after := c.settings.After
	if s.Verdict == admin.Down {
		down := []problem{problem(admin.Down)}
		c.shared.observe(nil, true, now)
		c.alone.observe(down, false, now)
		c.lastAlone = now
		return delivery{tracker: &c.alone, event: c.alone.due(down, after, now), problems: down}
	}
	problems := problemsOf(s)
	partial := slices.ContainsFunc(s.Faults, func(f admin.Warning) bool { return f.Kind == admin.FaultPoolUnknown })
	c.shared.observe(problems, partial, now)
	c.alone.observe(nil, false, now)
	c.alone.expire(after, now)
	if leads {
		c.shared.expire(after, now)
		event := c.shared.due(problems, after, now)
		if c.shared.MassChange != nil && event != notify.Problem {
			return delivery{tracker: &c.shared, event: notify.Mass, massChange: c.shared.MassChange}
		}
		if news := c.shared.newUnlocks(unlocksOf(s)); len(news) > 0 && event != notify.Problem {
			return delivery{tracker: &c.shared, event: notify.Unlock, unlocks: news}
		}
		if event != "" {
			return delivery{tracker: &c.shared, event: event, problems: problems}
		}
	}
	event := c.alone.due(nil, after, now)
	switch {
	case event == "":
	case c.shared.Sent.After(c.lastAlone) || c.shared.Alarmed && len(problems) == 0: // the leader brings the news
		c.alone.told(nil, now)
		event = ""
	case len(problems) > 0:
		event = notify.Majority
	}
	return delivery{tracker: &c.alone, event: event}
}

// finish records the outcome of d. Two messages are at least Settings.After apart.
func (c *channel) finish(d delivery, now time.Time) {
	c.busy, c.notBefore = false, d.began.Add(c.settings.After)
	if d.err != nil && d.event != ping {
		c.retryWait = min(max(2*c.retryWait, c.settings.After/4, tick), retryMax)
		c.notBefore = now.Add(c.retryWait)
	} else if d.event == notify.Unlock {
		c.retryWait = 0
		d.tracker.toldUnlocks(unlocksOf(d.status))
	} else if d.event == notify.Mass {
		c.retryWait = 0
		d.tracker.toldMassChange(d.massChange)
	} else if d.event != ping {
		c.retryWait = 0
		d.tracker.told(d.problems, now)
	}
	d.tracker.setError(d.err)
}
