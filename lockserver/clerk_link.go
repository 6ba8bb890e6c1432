package lockserver

import "dfs/internal/base/progress"

// For dfs's own packages: SetLink makes the clerk's time-outs follow its link to the nodes. Call it before Start.
func (c *SessionClerk) SetLink(link progress.Link) { c.link = link }

// sendsSlowly reports whether the claims may still be on their way. Those of 200,000 locks take over a megabyte.
func (c *SessionClerk) sendsSlowly() bool { return c.link.Sending() && c.link.Slow() }
