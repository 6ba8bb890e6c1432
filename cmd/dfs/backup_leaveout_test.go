package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"dfs/admin"
	"dfs/backup/backupset"
	"dfs/internal/client/backupjob"
	"dfs/recovery/diskuse"
	"dfs/tests/support/expect"
)

func TestLeaveOutRefusesBadInput(t *testing.T) {
	withoutCluster(t)
	t.Chdir(t.TempDir())
	_, address := startLeader(t)
	for flags, want := range map[string]string{
		"--leave-out=":                       "is empty",
		"--leave-out /":                      "the root",
		"--leave-out dfs:/":                  "the root",
		"--leave-out /caf\xe9":               "not UTF-8",
		"--leave-out /a --leave-nothing-out": "exclude each other",
	} {
		for _, command := range []string{"backup", "backup job add j"} {
			expect.Contains(t, refusalOf(t, command+" r -c "+address+" "+flags, exitUsage), want)
		}
	}
}

func TestANewPathNeedsAYes(t *testing.T) {
	withoutCluster(t)
	_, address := startLeader(t)
	out := printedBy(t, "backup", "job", "add", "-c", address, "j", t.TempDir(),
		"--leave-out", "a,b/", "--leave-out", "/a,b/c", "--leave-out", "/gone/\x1b")
	expect.Contains(t, out, "nothing was changed: the job will not back up the large files in '/a,b' $'/gone/\\033'. ", "--yes",
		"warning: nothing is left out for $'/gone/\\033' now, because dfs has no /gone\n")
}

func TestLeaveOutRiskDatesTheLastBackup(t *testing.T) {
	night := time.Date(2026, 3, 1, 3, 0, 0, 0, time.Local)
	for want, c := range map[string]struct {
		keep     backupjob.Retention
		lastGood time.Time
		daysLate int
	}{
		"It has no good backup of them":       {},
		"and is kept for ever":                {lastGood: night},
		"expire around 2026-03-04":            {keep: backupjob.Retention{Last: 3}, lastGood: night},
		"expire around 2026-03-13":            {keep: backupjob.Retention{Last: 3}, lastGood: night, daysLate: 10},
		"around 2026-03-08 (an older one may": {keep: backupjob.Retention{Daily: 7}, lastGood: night},
	} {
		old := admin.BackupJob{EverySeconds: 24 * 3600, Keep: c.keep, LastGood: c.lastGood, Due: night.AddDate(0, 0, 1)}
		expect.Contains(t, leaveOutRisk([]string{"/films"}, old, old.Settings, night.AddDate(0, 0, c.daysLate)), want)
	}
}

// With --keep 1, a trial of the new list can replace the one that has the folder.
func TestLeaveOutRiskWarnsOfARunByHand(t *testing.T) {
	night := time.Date(2026, 3, 1, 3, 0, 0, 0, time.Local)
	for name, c := range map[string]struct {
		keep      backupjob.Retention
		hoursLate time.Duration
		isWarned  bool
	}{
		"the same day":       {keep: backupjob.Retention{Daily: 7}, hoursLate: 12},
		"only the last one":  {keep: backupjob.Retention{Last: 1}, hoursLate: 12, isWarned: true},
		"the next day":       {keep: backupjob.Retention{Daily: 7}, hoursLate: 22},
		"the last three too": {keep: backupjob.Retention{Daily: 7, Last: 3}, hoursLate: 12},
	} {
		old := admin.BackupJob{EverySeconds: 24 * 3600, Keep: c.keep, LastGood: night, Due: night.AddDate(0, 0, 1)}
		risk := leaveOutRisk([]string{"/films"}, old, old.Settings, night.Add(c.hoursLate*time.Hour))
		if strings.Contains(risk, "run the job now") != c.isWarned {
			t.Errorf("%s: %s", name, risk)
		}
	}
}

func TestWhatIsPrintedOfAList(t *testing.T) {
	var out bytes.Buffer
	o := &operator{out: &out, progress: newStepLine(&out)}
	check := func(want string) {
		t.Helper()
		if out.String() != want {
			t.Errorf("got:\n%swant:\n%s", &out, want)
		}
		out.Reset()
	}
	o.printListChange([]string{"/a", "/b/c", "/kept"}, []string{"/b", "/kept"})
	check("backed up again from the next run: /a\nnow left out: /b\n")
	o.printListChange([]string{"/a"}, []string{"/a/old"})
	check("backed up again from the next run: /a\nnow left out: /a/old\n")

	j := admin.BackupJob{Name: "j", LastGood: time.Now()}
	o.printJobLeftOut(j)
	check("")
	j.LeftOut.Files, j.LeftOut.Bytes = 2, 1<<30
	o.printJobLeftOut(j)
	check("job j: its last backup has left out 2 files (1.0 GiB)\n")
	j.LeaveOut, j.LeftOut.Missing, j.LeaveOutChanged = []string{"/a b", "/c"}, []string{"/c"}, true
	o.printJobLeftOut(j)
	expect.Contains(t, out.String(), "leaves out '/a b' /c (only large", "GiB), before the list was changed", "found no folder /c ")
}

func TestRestoresDoesNotCountWhatIsLeftOut(t *testing.T) {
	var b backupset.Backup
	b.Header.UsedBlocks, b.LeftOut.Files, b.LeftOut.Bytes = 1024, 1, 3<<20
	expect.Contains(t, repositoryLine(b), "whole, leaves out 1 file (3.0 MiB)\t", "\t1.0 MiB\t")
}

func TestLeaveOutAdviceKeepsTheListAndQuotes(t *testing.T) {
	root := &diskuse.Dir{Name: "/"}
	dirs := []*diskuse.Dir{root, {Name: "it's\n", Parent: root, Depth: 1, Size: 512}, {Name: "tv", Parent: root, Depth: 1, Size: 999}}
	j := admin.BackupJob{Name: "j", Target: "/my disk", LeaveOut: []string{"/it's\n/old", "/tv"}}
	expect.Contains(t, jobLeaveOutAdvice(dirs, j), `2.0 MiB  $'/it\047s\n'`,
		`run: dfs backup job add j '/my disk' --leave-out /tv --leave-out $'/it\047s\n'`)
	if advice := jobLeaveOutAdvice(nil, j); advice != "" {
		t.Errorf("without folders: %q", advice)
	}
}
