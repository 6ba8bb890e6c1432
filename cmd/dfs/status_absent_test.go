package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/internal/base/advice"
	"dfs/internal/vocab/lockstate"
	"dfs/tests/support/expect"
)

func TestAbsentSessionsAreShown(t *testing.T) {
	laptop := lockstate.Client{ID: 2, Name: "lap:/a\nb (pid 7)", State: lockstate.Absent, AbsentFor: 200 * time.Second}
	var out, messages strings.Builder
	o := &operator{out: &out, progress: newStepLine(&messages),
		plain: advice.Cluster{Addresses: []string{"a:1"}, Commands: map[string]bool{"session evict": true}}}
	shows := func(text *strings.Builder, want string) {
		t.Helper()
		if !regexp.MustCompile(want).MatchString(text.String()) {
			t.Errorf("no %s in\n%s", want, text)
		}
		text.Reset()
	}
	const evict = `an absent mount is no fault.* dfs session evict -c a:1 SESSION\n`

	o.printSessions([]admin.Session{{Client: laptop}})
	shows(&out, ` absent +expired 3m20s ago +0 +-\n$`)
	shows(&messages, `^`+evict+`$`)

	o.printLocks(&admin.Locks{Locks: []admin.Lock{{Holders: []admin.LockParty{{Client: laptop}}, HolderCount: 1}}})
	shows(&out, ` 2 +absent for 3m20s `)

	s := &admin.Status{Verdict: admin.Healthy}
	for range absentLinesMax + 2 {
		s.Absent = append(s.Absent, admin.AbsentSession{ID: laptop.ID, Name: laptop.Name, AbsentFor: laptop.AbsentFor})
	}
	expect.NoError(t, new(statusFlags).print(o, s))
	shows(&out, `\n\n(absent for 3m20s: session 2, lap:/a\\nb \(pid 7\)\n){5}absent: 2 more .*\n`+evict+`healthy`)
}
