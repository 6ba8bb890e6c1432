package space

import (
	"testing"

	"dfs/internal/testing/expect"
	"dfs/tests/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

var must = expect.NoError
