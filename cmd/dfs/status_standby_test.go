package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"dfs/admin"
	"dfs/pool/report"
	"dfs/tests/support/expect"
)

func printedPoolStatus(p *admin.Pool) string {
	var out strings.Builder
	(&operator{out: &out, progress: newStepLine(io.Discard)}).showPool(p)
	return out.String()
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
		poolStatus := printedPoolStatus(&admin.Pool{Enabled: true, Standby: &s})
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
		if got := printedPoolStatus(p); strings.Contains(got, "standby") {
			t.Errorf("got:\n%s", got)
		}
	}
}
