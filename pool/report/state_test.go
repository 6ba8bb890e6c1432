package report

import "testing"

func TestStateTextNamesASlowDisk(t *testing.T) {
	for want, d := range map[string]Disk{"ok": {State: OK}, "slow": {State: OK, Slow: true},
		"draining,slow": {State: Draining, Slow: true}} {
		if got := d.StateText(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
