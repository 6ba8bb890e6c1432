package accountrpc

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/tests/support/expect"
)

func TestALeaderWithoutLinksIsNamed(t *testing.T) {
	expect.Contains(t, explainOldLeader(errors.New(errors.KindNotImpl, "unknown service")).Error(), "runs dfs 0.8")
}
