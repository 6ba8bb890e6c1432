package watch

import (
	"testing"
	"time"

	"dfs/internal/testing/expect"
	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

// patience bounds the wait for anything that must happen.
const patience = time.Minute

var must = expect.NoError
