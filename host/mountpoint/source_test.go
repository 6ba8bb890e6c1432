package mountpoint

import "testing"

func TestOnlyTheExaminedClustersMountsAreTried(t *testing.T) {
	for source, want := range map[string]bool{
		"box:7470": true, "box": true, "a:1,box:7470:/photos": true, "none": true, "none:/photos": true,
		"box:7471": false, "box2": false, "bo": false, "fake": false,
	} {
		if got := namesAny(source, []string{"none", "box:7470"}); got != want {
			t.Errorf("the source %q: %v", source, got)
		}
	}
}
