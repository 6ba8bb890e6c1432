package links

import (
	"testing"

	"dfs/internal/testing/expect"
	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.MainInOwnNetworkAndMounts(m) }

var must = expect.NoError
