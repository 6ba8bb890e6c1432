package wizard

import (
	"fmt"
	"slices"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
)

func TestANewScheduleExpiresNoEarlierSnapshot(t *testing.T) {
	c := &cluster{Status: new(admin.Status)}
	for day := range 60 {
		c.snapshots = append(c.snapshots, admin.Snapshot{Name: fmt.Sprint("auto-daily-", day)})
	}
	w, p := &wizard{machine: &machine{cluster: c}}, new(plan)
	w.planSnapshots(p)
	if got, want := p.steps[0].commands[0].String(), "dfs snapshot schedule --hourly 24 --daily 61 --weekly 4"; got != want {
		t.Errorf("the plan has %q; want %q", got, want)
	}
}

// A service that is tied to a failed mount would stay down.
func TestATieFirstChecksTheMount(t *testing.T) {
	t.Setenv("PATH", t.TempDir()) // without systemctl, each service is disabled
	s := new(wizard).tieStep(t.Context(), service{"no-such-service", "None"}, "/mnt/dfs", "dfs-mount@mnt-dfs.service")
	if got, want := s.commands[0].words, []string{"systemctl", "is-active", "dfs-mount@mnt-dfs.service"}; !slices.Equal(got, want) {
		t.Errorf("the step begins with %q; want %q", got, want)
	}
	starts := func(c command) bool { return slices.Contains(c.words, "enable") || slices.Contains(c.words, "restart") }
	if slices.ContainsFunc(s.commands, starts) {
		t.Errorf("the step starts a disabled service: %v", s.commands)
	}
}

func TestTheLastStatusWaitsUntilANewStandbyProtects(t *testing.T) {
	for state, want := range map[report.StandbyState]bool{report.StandbyBuilding: true, report.StandbyCatchingUp: true,
		report.StandbyFollowing: false, report.StandbyMissing: false} {
		if got := isSettling(&admin.Pool{Standby: &report.Standby{State: state}}); got != want {
			t.Errorf("with a standby that is %s, setup waits: %v", state, got)
		}
	}
}
