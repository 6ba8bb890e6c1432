package lockserver

import (
	"testing"
	"time"
)

// A refresh can find a closed writer gone before endSession reports the close.
func TestClosedSessionIsFreedAfterARefresh(t *testing.T) {
	table, now := NewTable(TableOptions{}, 1, 0), time.Now()
	table.Expect(now, 1, time.Minute, false)
	if err := table.Attach(now, 1, 1); err != nil {
		t.Fatal(err)
	}
	table.Ended(now, 1, 7, false)
	if len(table.sessions) != 1 {
		t.Fatal("a session that may use its caches was freed")
	}
	table.Ended(now, 1, 7, true)
	if len(table.sessions) != 0 {
		t.Error("the closed session keeps its locks until its lease expires")
	}
}
