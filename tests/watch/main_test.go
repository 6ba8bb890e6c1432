package watch

import (
	"testing"
	"time"

	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// patience bounds the wait for anything that must happen.
const patience = time.Minute

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
