package raftlog

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"dfs/tests/support/golden"
)

func TestGoldenEntryHead(t *testing.T) {
	l := &raft.Log{Type: raft.LogCommand, Term: 3, AppendedAt: time.Unix(1700000000, 5), Extensions: []byte("ext")}
	golden.Check(t, "log-entry-head-v1.hex", AppendEntryHead(nil, l))
}
