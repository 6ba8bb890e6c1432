package shutdown

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"dfs/internal/vocab/lockstate"
)

func TestWait(t *testing.T) {
	voter := func(stage Stage) report { return report{voter: true, replied: true, ready: true, stage: stage} }
	on, begun, waiting := voter(None), voter(Begun), voter(Waiting)
	off, behind := report{voter: true}, report{voter: true, replied: true}
	nonvoter := report{replied: true, ready: true}
	idle := waiting
	idle.leads = true
	used := idle
	used.mounts = []string{"desk"}
	const change = 5 * time.Second
	for name, c := range map[string]struct {
		first, then survey // then replaces first after change
		want        time.Duration
	}{
		"one of three":              {first: survey{used, on, on}},
		"two of five":               {first: survey{used, waiting, on, on, on}},
		"no mounts":                 {first: survey{idle, begun, begun}},
		"the majority is gone":      {first: survey{used, off, off}},
		"a lone node":               {first: survey{used}, want: mountsWait},
		"two at the same moment":    {first: survey{used, waiting, on}, want: mountsWait},
		"the third is catching up":  {first: survey{used, on, behind}, want: mountsWait},
		"a nonvoter does not count": {first: survey{used, on, nonvoter}, want: mountsWait},
		"a program never stops":     {first: survey{used, begun, waiting}, want: waitMax},
		"the last mount ends":       {first: survey{used, begun, off}, then: survey{idle, begun, off}, want: change},
		"the third returns":         {first: survey{used, on, off}, then: survey{used, on, on}, want: change},
		"an election":               {first: survey{waiting, on, off}, then: survey{idle, on, off}, want: change},
		"a slow box, and a desktop": {first: survey{used, begun, off}, then: survey{used, waiting, off},
			want: change - surveyInterval + mountsWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			await(t.Context(), func() survey {
				if c.then != nil && time.Since(began) >= change {
					return c.then
				}
				return c.first
			}, slog.New(slog.DiscardHandler))
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: waited for %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestLiveMounts(t *testing.T) {
	mount := func(host string) string { return lockstate.MountName(host, "/mnt", 7) }
	sessions := []lockstate.Session{
		{Name: mount("desk"), State: lockstate.Active},
		{Name: mount("box"), State: lockstate.Awaited},
		{Name: mount("laptop"), State: lockstate.Absent},
		{Name: lockstate.FileServiceName("a"), State: lockstate.Active},
	}
	thin := []lockstate.ThinClient{{Name: mount("thin")}, {Name: "thin client at 127.0.0.1:9"}}
	want := []string{mount("desk"), mount("box"), mount("thin")}
	if got := liveMounts(sessions, thin); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
