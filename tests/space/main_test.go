package space

import (
	"testing"

	"dfs/tests/harness"
	"dfs/tests/support/expect"
)

func TestMain(m *testing.M) { harness.Main(m) }

var must = expect.NoError
