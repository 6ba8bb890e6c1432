package testcluster

import (
	"testing"

	"dfs/tests/harness"
)

func TestPasteFollowsUseBinary(t *testing.T) {
	c := &Cluster{Cluster: &harness.Cluster{}, binary: "false"}
	c.UseBinary("echo")
	if out, err := c.Paste("dfs status"); out != "status\n" || err != nil {
		t.Errorf("got %q, %v", out, err)
	}
}
