package top

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/charmbracelet/x/ansi"

	"dfs/admin"
	"dfs/internal/vocab/lockstate"
)

// session has written a KiB and done 5 operations in each second of its uptime.
func session(id uint64, dir string, seconds uint64) admin.Session {
	counters := &admin.SessionCounters{WrittenBytes: seconds << 10}
	counters.Latency.Counts[7] = 5 * seconds
	return admin.Session{ID: id, State: lockstate.Active, Host: "h", MountPoint: dir,
		Usage: &admin.SessionUsage{Uptime: time.Duration(seconds) * time.Second, Counters: counters}}
}

func TestRatesAndUnknownFigures(t *testing.T) {
	stale, released, dead := session(1, "/m", 13), session(1, "/m", 0), session(1, "/m", 13)
	stale.UsageAge, released.Usage, dead.State = time.Minute, nil, lockstate.Disconnected
	of := func(s admin.Session) sample { return sample{sessions: []admin.Session{s}} }
	const known, unknown = `h:/m +0 B +1.0 KiB +5 +96µs +127µs +0 B`, `h:/m( +\?){5}`
	var b board
	for i, step := range []struct {
		sample sample
		want   string
	}{
		{of(session(1, "/m", 10)), unknown}, {of(session(1, "/m", 13)), known}, {of(session(1, "/m", 13)), known},
		{of(stale), unknown}, {of(dead), "h:/m +disconnected"}, {of(session(1, "/m", 20)), known},
		{sample{err: errors.New("no leader")}, `(?s)unknown: no leader.*` + unknown + `.*total( +\?){5}`},
		{of(released), unknown},
	} {
		if b.add(step.sample); !regexp.MustCompile(step.want).MatchString(b.plain()) {
			t.Errorf("step %d: no %s in\n%s", i, step.want, b.plain())
		}
	}
}

func TestScreenFitsAndNamesStayText(t *testing.T) {
	const odd = "/\x1b]0;title\a\n日本語日本語日本語日本語日本語日本語"
	s := sample{locks: &admin.Locks{Contended: make([]admin.ContendedFile, 20)}}
	s.locks.Contended[0].Path = odd
	for id := range uint64(1000) {
		s.sessions = append(s.sessions, session(id, fmt.Sprint(odd, id), 1))
	}
	var b board
	b.add(s)
	for _, v := range []viewport{{width: 80, height: 24, first: 5000}, {width: 81, height: 50}, {width: 1, height: 1}, {width: 30, height: 5}} {
		lines := b.screen(&v)
		text := strings.Join(lines, "")
		if len(lines) != v.height || strings.ContainsAny(text+strings.ReplaceAll(b.plain(), "\n", ""), "\a\n") {
			t.Errorf("%+v: %q", v, lines)
		}
		for _, line := range lines {
			if ansi.StringWidth(line) > v.width {
				t.Errorf("%+v: %q is too wide", v, line)
			}
		}
		if v.width == 80 && (!strings.Contains(text, "999") || !strings.HasSuffix(text, "-1000 of 1000")) {
			t.Errorf("the end of the list is missing: %q", lines)
		}
	}
}

func TestAbsentMountsComeLastAndLeaveTheTotalWhole(t *testing.T) {
	var b board
	b.add(sample{sessions: []admin.Session{session(1, "/laptop", 10), session(2, "/desk", 10)}})
	laptop := session(1, "/laptop", 13)
	laptop.State, laptop.AbsentFor = lockstate.Absent, 200*time.Second
	b.add(sample{sessions: []admin.Session{laptop, session(2, "/desk", 13)}})
	const want = `h:/desk .*\nh:/laptop +absent for 3m20s\ntotal +0 B +1.0 KiB +5 `
	if !regexp.MustCompile(want).MatchString(b.plain()) {
		t.Errorf("no %s in\n%s", want, b.plain())
	}
}
