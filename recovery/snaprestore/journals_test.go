package snaprestore

import (
	"testing"

	"dfs/internal/base/errors"
)

func withDatabase(t *testing.T) *timeline {
	l := newTimeline(t)
	l.write("/album/db", 0, 1, 100)
	l.write("/album/db-wal", 0, 2, 100)
	l.take("last")
	return l
}

func TestOldJournalDoesNotReturnToANewerDatabase(t *testing.T) {
	l := withDatabase(t)
	l.write("/album/db", 0, 3, 200)
	l.removeAll("/album/db-wal")
	l.removeAll("/album/one")
	l.tryUndelete("/album", "last", "/album/db-wal")
	l.wantAbsent("/album/db-wal")
	l.ino("/album/one")
}

func TestJournalReturnsToItsDatabase(t *testing.T) {
	for _, removed := range []string{"/album/db-wal", "/album"} {
		l := withDatabase(t)
		l.removeAll(removed)
		l.undelete("/album", "last", 0)
		l.ino("/album/db-wal")
	}
}

func TestRollbackOfADatabaseBesideANewerJournalIsRefused(t *testing.T) {
	l := withDatabase(t)
	check := func() error {
		r, err := l.plan(l.list[1].View, Options{Path: "/album/db", RefusesMix: true})
		must(t, err)
		return r.CheckRoom(ctx, Room{})
	}
	l.write("/album/db", 0, 3, 200)
	must(t, check())
	l.write("/album/db-wal", 0, 4, 200)
	if err := check(); !errors.Is(err, errors.KindExist) {
		t.Errorf("%v", err)
	}
}
