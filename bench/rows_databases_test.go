package main

import (
	"bufio"
	"io"
	"slices"
	"strings"
	"testing"
)

func TestPgbenchCountsOnlyARunWithoutFailures(t *testing.T) {
	const report = `number of clients: 8
duration: 2 s
number of transactions actually processed: 1250
number of failed transactions: 0 (0.000%)
latency average = 12.820 ms
initial connection time = 21.101 ms
tps = 624.500000 (without initial connection time)
`
	if run, err := parsePgbench(report); err != nil || run != (pgbenchRun{transactions: 1250, perSecond: 624.5}) {
		t.Errorf("parsed %+v, %v", run, err)
	}
	for good, bad := range map[string]string{"0 (0.000%)": "3 (0.240%)", "1250": "0", "tps": "rate", report: ""} {
		if run, err := parsePgbench(strings.Replace(report, good, bad, 1)); err == nil {
			t.Errorf("with %q for %q: parsed %+v", bad, good, run)
		}
	}
}

func TestSQLiteMustEnterWALMode(t *testing.T) {
	session := sqliteSession{io.Discard, bufio.NewScanner(strings.NewReader("delete\n2\n"))}
	if _, _, err := session.insertRows(nil); err == nil || !strings.Contains(err.Error(), `"delete"`) {
		t.Errorf("with a rollback journal: %v", err)
	}
}

func TestPlansOfRowsWithAPreparation(t *testing.T) {
	for selected, want := range map[string][]string{
		"randread": {"write", "pooled", "randread"},
		"pgbench8": {"pgcopy", "pgbench8"},
		"rmgit":    {"maketree", "committree", "rmgit"},
	} {
		var names []string
		rows := slices.Concat((&mounted{c: config{shrink: 1}}).groups()...)
		for _, row := range planRows(rows, func(name string) bool { return name == selected }) {
			names = append(names, row.Name)
		}
		if !slices.Equal(names, want) {
			t.Errorf("plan %v, want %v", names, want)
		}
	}
}

func TestAheadOfThePeersMeansOfBoth(t *testing.T) {
	for _, c := range []struct {
		lowerIsBetter        bool
		ours, moose, gluster float64
		want                 string
	}{
		{ours: 3, moose: 2, gluster: 1, want: "met"},
		{ours: 3, moose: 4, gluster: 1, want: "missed"},
		{ours: 3, moose: 2, gluster: 4, want: "missed"},
		{ours: 3, moose: 2, want: ""},
		{lowerIsBetter: true, ours: 1, moose: 2, gluster: 3, want: "met"},
		{lowerIsBetter: true, ours: 3, moose: 2, gluster: 4, want: "missed"},
	} {
		row := rowResult{LowerIsBetter: c.lowerIsBetter, Target: fasterPeer, Systems: map[string]figure{
			systemPool: {Median: c.ours}, systemMooseFS: {Median: c.moose}, systemGlusterFS: {Median: c.gluster}}}
		if got := row.verdict(row.Target.system()); got != c.want {
			t.Errorf("%+v: the verdict is %q", c, got)
		}
	}
}
