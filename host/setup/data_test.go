package setup

import (
	"strings"
	"testing"
)

// A reinstalled machine may hold the only copy, and dfs join --replace works only while the others have a leader.
func TestAdviceToEmptyANodeHasItsCondition(t *testing.T) {
	data := t.TempDir()
	if err := claimData(data, "a", true); err != nil {
		t.Fatal(err)
	}
	if err := checkUnused(data, false); err == nil || !strings.Contains(err.Error(), "only if dfs status") {
		t.Errorf("got %v", err)
	}
}
