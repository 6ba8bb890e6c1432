package fs

import (
	"context"
)

// This file has what a session that may be absent does differently. Package away has the rules, and resume.go what
// passes on to the next session.

// inContact reports whether the session accepts changes. The fewer it accepts in a gap, the fewer a fence can catch.
func (ss *session) inContact() bool { return ss.be.Away == nil || ss.be.Away.InContact() }

// awaitContact waits until the session accepts changes. Nothing may be pinned.
func (ss *session) awaitContact(ctx context.Context) error {
	if ss.inContact() {
		return nil
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	return ss.waited(ctx, ss.be.Away.AwaitContact(bctx), "waiting for the link to the cluster")
}

// flushLapsed makes the changes of a lapsed session durable, so that its end loses nothing. An operation that wants to
// commit later starts again under the next session.
func (ss *session) flushLapsed(ctx context.Context) error {
	ss.commitMu.Lock()
	ss.hasLapsed = true
	ss.commitMu.Unlock()
	return ss.be.Log.Flush(ctx, 0)
}
