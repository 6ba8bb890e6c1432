package links

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

var must = expect.NoError
