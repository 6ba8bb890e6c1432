package fs

import (
	"context"

	"dfs/internal/vocab/away"
)

// This file has what a session that may be absent does differently. Package away has the rules, and resume.go what
// passes on to the next session.

// inContact reports whether the session accepts changes. The fewer it accepts in a dropout, the fewer a fence can catch.
func (ss *session) inContact() bool { return ss.away == nil || ss.away.InContact() }

// awaitContact waits until the session accepts changes. Nothing may be pinned.
func (ss *session) awaitContact(ctx context.Context) error {
	if ss.inContact() {
		return nil
	}
	bctx, cancel := ss.bound(ctx)
	defer cancel()
	return ss.waited(ctx, ss.away.AwaitContact(bctx), "waiting for the link to the cluster")
}

// answerEntry is answer for a change that returns e. After a lapse the kernel must not cache e, because it would get the
// timeout from the lease of the next session, which lacks the locks.
func (ss *session) answerEntry(ctx context.Context, e *Entry) error {
	err := ss.answer(ctx, true)
	if ss.hasSavedAll.Load() {
		e.AttrCacheable, e.NameCacheable = false, false
	}
	return err
}

// unlessDeclined hides the error of work that can wait until an absent mount is back.
func unlessDeclined(err error) error {
	if away.IsDeclined(err) {
		return nil
	}
	return err
}
