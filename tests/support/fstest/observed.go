package fstest

import (
	"dfs/internal/vocab/away"
	"dfs/internal/vocab/feed"
	"dfs/internal/vocab/selfcheck"
)

// The calls of a Clerk that change no lock, and that a test can observe.

// Outbox returns c.Notices.
func (c *Clerk) Outbox() *feed.Outbox { return c.Notices }

// Away returns c.Absence.
func (c *Clerk) Away() away.Clerk { return c.Absence }

// ExpectFileLocks does nothing, because no file lock costs a message here.
func (c *Clerk) ExpectFileLocks(uint64) {}

// Discard calls c.OnDiscard. The lock stays held.
func (c *Clerk) Discard(ino, index uint64) {
	if c.OnDiscard != nil {
		c.OnDiscard(ino, index)
	}
}

// Abort does nothing. The locks stay until End, which stands for the end of the lease.
func (c *Clerk) Abort(selfcheck.Failure) {}
