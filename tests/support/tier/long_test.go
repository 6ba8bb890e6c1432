package tier

import "testing"

func TestWhichRunsHaveLongTests(t *testing.T) {
	for _, run := range []struct {
		tier, pattern string
		want          bool
	}{
		{want: false},
		{pattern: "^TestX$", want: true},
		{tier: BothTiers, want: true},
		{tier: ShortRun, pattern: "^TestX$", want: false},
		{tier: LongRun, pattern: "^TestX$", want: true},
		{tier: SecondRun, pattern: "^TestX$", want: true},
	} {
		if got := runsLongTests(run.tier, run.pattern); got != run.want {
			t.Errorf("%+v: got %v", run, got)
		}
	}
}
