package watch

import (
	"testing"
	"time"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// patience bounds the wait for anything that must happen.
const patience = time.Minute

var must = expect.NoError
