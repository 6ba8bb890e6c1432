package standby

import (
	"testing"
	"time"
)

func TestWhenAcknowledgementsWait(t *testing.T) {
	const never = -time.Hour
	for name, c := range map[string]struct {
		prepare func(b *box)
		want    time.Duration // from now
	}{
		"no standby":              {func(*box) {}, never},
		"a draft":                 {func(b *box) { b.add(1, asDraft) }, never},
		"following":               {func(b *box) { b.add(1) }, 30 * time.Second},
		"silent":                  {func(b *box) { b.add(1, pausedFor(20*time.Second)) }, 10 * time.Second},
		"silent, beside a draft":  {func(b *box) { b.add(1, pausedFor(time.Minute)); b.add(2, asDraft) }, -30 * time.Second},
		"before the log is read":  {func(b *box) { b.remember(1, 0); b.hasPool, b.isLone = false, false }, 30 * time.Second},
		"beyond the log":          {func(b *box) { b.add(1, with(behind)) }, never},
		"newer than the store":    {func(b *box) { b.add(1, with(ahead)) }, never},
		"off":                     {func(b *box) { b.add(1); b.choice.Off = true }, never},
		"fast commits":            {func(b *box) { b.add(1); b.choice.FastCommits = true }, never},
		"a mirror":                {func(b *box) { b.add(1); b.isMirrored = true }, never},
		"a new voter":             {func(b *box) { b.add(1); b.isLone = false }, 30 * time.Second},
		"left over beside voters": {func(b *box) { b.add(1, with(unjudged)); b.isLone = false }, never},
	} {
		b := newBox()
		c.prepare(b)
		if got := max(b.expected(b.situation).DueUntil.Sub(b.now), never); got != c.want {
			t.Errorf("%s: they wait for %v, want %v", name, got, c.want)
		}
	}
}
