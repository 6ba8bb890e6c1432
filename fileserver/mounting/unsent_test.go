package mounting

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/base/retry"
	"dfs/internal/vocab/away"
)

// dropout is a file server whose leader is silent for a while. It notes the times of the calls that it gets.
type dropout struct {
	from, until time.Duration
	isSlow      bool // no flush ever ends

	began          time.Time
	updates, trims []time.Duration
}

func (d *dropout) inContact() bool {
	now := time.Since(d.began)
	return now < d.from+away.SilenceMax || now >= d.until
}

func (d *dropout) UpdateCopy() away.CopyState {
	d.updates = append(d.updates, time.Since(d.began))
	return away.CopyState{}
}

func (d *dropout) TrimCopy(ctx context.Context) {
	d.trims = append(d.trims, time.Since(d.began))
	if d.isSlow {
		_ = retry.Sleep(ctx, time.Hour)
	}
}

func TestSaveInDropouts(t *testing.T) {
	const from, end = 10 * time.Second, time.Minute
	for name, d := range map[string]*dropout{
		"an election":                  {from: from, until: from + 4*time.Second},
		"a dropout":                    {from: from, until: end / 2},
		"a dropout while a trim waits": {from: from, until: end / 2, isSlow: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			d.began = time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), end)
			defer cancel()
			saveInDropouts(ctx, d)
			if d.trims[len(d.trims)-1] < d.until {
				t.Errorf("%s: no trim has followed the return", name)
			}
			if isShort := d.until-d.from < saveAfter; isShort != (len(d.updates) == 0) {
				t.Fatalf("%s: the copy was updated at %v", name, d.updates)
			} else if isShort {
				return
			}
			first, last := d.updates[0], d.updates[len(d.updates)-1]
			if first > from+saveAfter+contactPoll || last < d.until-contactPoll || last > d.until {
				t.Errorf("%s: the copy was updated from %v to %v", name, first, last)
			}
		})
	}
}
