package main

import (
	"io"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/admin/protection"
)

func TestProtectionFitsTheScreenAndLeavesTheVerdictLast(t *testing.T) {
	s := &admin.Status{Verdict: admin.Healthy, Cause: "all is well", Protection: []protection.Line{
		{Title: "a dead pool disk", State: protection.Yes, Fact: "parity 1"},
		{Title: "deleted files", State: protection.Yes, Fact: "snapshot 59 minutes ago", Command: "dfs snapshot undelete PATH"},
		{Title: "deleted files", State: protection.No, Command: "dfs " + protection.Schedule},
		{Title: "fire or theft", State: protection.No, Fact: "job nightly: failed, last backup 9 hours ago",
			Command: "dfs backup job run nightly"},
	}}
	const want = `
PROTECTED AGAINST
a dead pool disk  yes: parity 1
deleted files     yes: snapshot 59 minutes ago; undo: dfs snapshot undelete PATH
deleted files     no: run dfs snapshot schedule --hourly 24 --daily 7 --weekly 4
fire or theft     no: job nightly: failed, last backup 9 hours ago;
                  run dfs backup job run nightly

healthy: all is well
`
	var out strings.Builder
	err := new(statusFlags).print(&operator{out: &out, progress: newStepLine(io.Discard)}, s)
	if err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("%v:\n%s", err, &out)
	}
}
