package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/internal/pool/report"
	"dfs/internal/testing/expect"
)

func printedStatuses(p *admin.Pool) (status, poolStatus string) {
	var first, second strings.Builder
	(&operator{out: &first, progress: newStepLine(io.Discard)}).printPoolSummary(&admin.Status{Pool: p})
	(&operator{out: &second, progress: newStepLine(io.Discard)}).showPool(p)
	return first.String(), second.String()
}

func TestTheStandbyHasOneLine(t *testing.T) {
	for want, s := range map[string]report.Standby{
		"off":                            {State: report.StandbyOff},
		"missing":                        {State: report.StandbyMissing, Problem: "no disk has room"},
		"being built on /d":              {State: report.StandbyBuilding, Path: "/d"},
		`on /d\n\x1b, up to date`:        {State: report.StandbyFollowing, Path: "/d\n\x1b"},
		"on /d, 3s behind; moving to /e": {State: report.StandbyFollowing, Path: "/d", LagSeconds: 3, MovingTo: "/e"},
		"stopped on /d, 1m30s behind":    {State: report.StandbyStopped, Path: "/d", LagSeconds: 90, Problem: "it hangs"},
		"unheard of":                     {State: "unheard of"},
	} {
		status, poolStatus := printedStatuses(&admin.Pool{Enabled: true, Standby: &s})
		expect.Contains(t, status, "\nstandby of the store: "+want+"\n")
		if s.Problem != "" {
			want += ": " + s.Problem
		}
		expect.Match(t, "(?-s)\nsafety .*\nstandby "+regexp.QuoteMeta(want)+"\nwork ", poolStatus)
	}
}

func TestAnUnknownStandbyHasNoLine(t *testing.T) {
	for _, p := range []*admin.Pool{
		{Enabled: true},
		{Enabled: true, Settling: true, Standby: &report.Standby{State: report.StandbyMissing}},
	} {
		if status, poolStatus := printedStatuses(p); strings.Contains(status+poolStatus, "standby") {
			t.Errorf("got:\n%s%s", status, poolStatus)
		}
	}
}
