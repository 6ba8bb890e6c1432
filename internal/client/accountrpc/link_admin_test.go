package accountrpc

import (
	"testing"

	"dfs/internal/base/errors"
	"dfs/internal/testing/expect"
)

func TestALeaderWithoutLinksIsNamed(t *testing.T) {
	expect.Contains(t, explainOldLeader(errors.New(errors.KindNotImpl, "unknown service")).Error(), "runs dfs 0.8")
}
