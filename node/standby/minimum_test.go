package standby

import (
	"testing"
	"time"

	"dfs/blockstore/newest"
)

func TestTheMinimumDemandsWhatALateStandbyLacks(t *testing.T) {
	needs := func(record uint64) newest.Minimum { return newest.Minimum{Record: record} }
	for name, c := range map[string]struct {
		arrange      func(b *box)
		stored, want uint64
	}{
		"no standby":             {arrange: func(*box) {}},
		"following":              {arrange: func(b *box) { b.add(1) }},
		"spinning up":            {arrange: func(b *box) { b.add(1, pausedFor(lateAfter-time.Second)) }},
		"silent":                 {arrange: func(b *box) { b.add(1, pausedFor(lateAfter)) }, want: 101},
		"silent for long":        {arrange: func(b *box) { b.add(1, pausedFor(time.Hour)) }, stored: 60, want: 101},
		"catching up":            {arrange: func(b *box) { b.add(1, lagging) }, stored: 60, want: 101},
		"behind the log":         {arrange: func(b *box) { b.add(1, with(behind)) }, want: 101},
		"unplugged":              {arrange: func(b *box) { b.remember(1, lateAfter) }, want: 101},
		"with a draft":           {arrange: func(b *box) { b.add(1, pausedFor(time.Hour)); b.add(2, asDraft) }, want: 101},
		"with a successor":       {arrange: func(b *box) { b.add(1, pausedFor(time.Hour)); b.add(2) }, stored: 101, want: 100},
		"caught up":              {arrange: func(b *box) { b.add(1) }, stored: 101, want: 100},
		"past the minimum":       {arrange: func(b *box) { b.add(1) }, stored: 60, want: 60},
		"started again":          {arrange: func(b *box) { b.add(1, with(unjudged)) }, stored: 101, want: 101},
		"beside an old store":    {arrange: func(b *box) { b.add(1, with(ahead)) }},
		"beside a marked store":  {arrange: func(b *box) { b.add(1, with(ahead)); b.isOld = true }},
		"after a quiet rollback": {arrange: func(b *box) { b.remember(1, time.Hour) }, stored: 500, want: 500},
	} {
		b := newBox()
		b.store.Record = 100
		c.arrange(b)
		if got := b.wantedMinimum(b.situation, needs(c.stored)); got != needs(c.want) {
			t.Errorf("%s: got %+v, want record %d", name, got, c.want)
		}
	}
}

func TestAStandbyThatIsAheadNeedNotBeNewer(t *testing.T) {
	b := newBox()
	b.isOld, b.store = true, newest.Version{Timeline: 9, Record: 100, IsOld: true}
	sb := b.add(1, with(ahead))
	for version, want := range map[*newest.Version]bool{
		nil:                                    true, // until it is inspected
		{Record: 101, IsResumed: true}:         true,
		{Timeline: 8, Record: 50, IsOld: true}: false, // it has followed an older store
		{}:                                     false, // it does not open
	} {
		if sb.version = version; b.isNewer(sb) != want {
			t.Errorf("%+v: want %t", version, want)
		}
	}
}
