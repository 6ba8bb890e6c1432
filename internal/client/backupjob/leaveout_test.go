package backupjob

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"dfs/internal/vocab/leaveout"
)

func TestOnlyACleanListIsValid(t *testing.T) {
	for list, isValid := range map[string]bool{"/a /secret": true, "/secret /a": false, "secret": false, "/secret/": false,
		"/secret /secret/a": false, "/": false, "/secret\xff": false} {
		s := nightly.Settings
		s.LeaveOut = strings.Split(list, " ")
		if err := s.Validate(); (err == nil) != isValid || strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%q: %v", list, err)
		}
	}
}

func TestTheLongestListLeavesRoomInTheCatalog(t *testing.T) {
	const catalogValueBytesMax, otherTextBytes = 16 << 10, 5 << 10
	j := nightly
	for i := range leaveout.PathsMax {
		j.LeaveOut = append(j.LeaveOut, fmt.Sprintf("/%0*d", leaveout.ListBytesMax/leaveout.PathsMax-1, i))
	}
	j.LeftOut.Missing = j.LeaveOut
	if m, err := j.Encode(); err != nil || j.Validate() != nil || len(m.Document)+otherTextBytes > catalogValueBytesMax {
		t.Errorf("the job has %d bytes: %v, %v", len(m.Document), err, j.Validate())
	}
}

func TestExpiry(t *testing.T) {
	const never = "never"
	lastOfMonth := night.Add(-day) // a Saturday
	for _, c := range []struct {
		keep  Retention
		every time.Duration
		taken time.Time
		want  string
	}{
		{Retention{}, day, night, never},
		{Retention{Last: 1}, day, night, "2026-03-02"},
		{Retention{Last: 3}, 7 * day, night, "2026-03-22"},
		{Retention{Daily: 7}, day, night, "2026-03-08"},
		{Retention{Daily: 7}, time.Hour, night, "2026-03-02"},
		{Retention{Daily: 2, Weekly: 4}, day, night, "2026-03-23"},
		{Retention{Daily: 7, Monthly: 12}, day, night, "2026-03-08"},
		{Retention{Daily: 7, Monthly: 12}, day, lastOfMonth, "2027-02-01"},
		{Retention{Last: 1 << 30}, 300 * day, night, never},
		{Retention{Daily: 1 << 30}, day, night, never},
	} {
		got, s := never, Settings{Keep: c.keep, EverySeconds: int64(c.every / time.Second)}
		if at, expires := s.Expiry(c.taken, c.taken.Add(c.every)); expires {
			got = at.Format(time.DateOnly)
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
