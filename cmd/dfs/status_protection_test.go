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
		{Title: "fire or theft", State: protection.Yes, Fact: "job offsite sent a backup 9 hours ago",
			LeftOut: &protection.LeftOut{Files: 3, Bytes: 1 << 30, Paths: []string{"/a\n\x1b[2J", "/films", "/recordings"}}},
	}}
	const want = `
PROTECTED AGAINST
a dead pool disk  yes: parity 1
deleted files     yes: snapshot 59 minutes ago; undo: dfs snapshot undelete PATH
deleted files     no: run dfs snapshot schedule --hourly 24 --daily 7 --weekly 4
fire or theft     no: job nightly: failed, last backup 9 hours ago;
                  run dfs backup job run nightly
fire or theft     yes: job offsite sent a backup 9 hours ago
                  not protected: 3 files (1.0 GiB) in $'/a\n\033[2J', /films,
                  /recordings
                  (only large files are left out; names and files below 64 KiB
                  are backed up)

healthy: all is well
`
	var out strings.Builder
	err := new(statusFlags).print(&operator{out: &out, progress: newStepLine(io.Discard)}, s)
	if err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("%v:\n%s", err, &out)
	}
}
