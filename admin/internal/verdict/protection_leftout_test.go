package verdict

import (
	"fmt"
	"strings"
	"testing"

	"dfs/admin/protection"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/leaveout"
	"dfs/pool/report"
	"dfs/tests/support/expect"
)

// jobWithout is a current job to another machine. Each file that it leaves out has 1 GiB.
func jobWithout(files uint64, paths ...string) backupjob.Job {
	j := protectedBox().BackupJobs[0]
	j.LeaveOut = paths
	j.LeftOut.Totals = leaveout.Totals{Files: files, Bytes: files << 30}
	return j
}

// leftOutAgainst returns "" for a line without an exception.
func leftOutAgainst(risk protection.Risk, f *Figures) string {
	for _, l := range Protection(f, noon) {
		if l.Risk == risk && l.LeftOut != nil {
			return fmt.Sprint(l.State, " but ", l.LeftOut)
		}
	}
	return ""
}

func TestOnlyWhatEveryJobLeavesOutIsUnprotected(t *testing.T) {
	films, whole := jobWithout(3, "/films"), jobWithout(0)
	local, failed, renamed := whole, whole, jobWithout(3, "/films", "/old")
	local.Target = "/media/usb"
	failed.Error = "no route"
	renamed.LeftOut.Missing = []string{"/old"}
	shortened := jobWithout(3, "/cameras")
	shortened.LeaveOutChanged = true
	const allFilms = "yes but 3 files (3.0 GiB) in /films"
	type jobs = []backupjob.Job
	for name, c := range map[string]struct {
		jobs jobs
		want string
	}{
		"no list":            {jobs{whole}, ""},
		"one job":            {jobs{films}, allFilms},
		"a whole job":        {jobs{films, whole}, ""},
		"a whole local job":  {jobs{films, local}, allFilms},
		"a whole failed job": {jobs{films, failed}, allFilms},
		"a missing folder":   {jobs{renamed}, allFilms},
		"disjoint lists":     {jobs{films, jobWithout(1, "/films2")}, ""},
		"nested lists":       {jobs{films, jobWithout(1, "/films/old")}, "yes but 1 file (1.0 GiB) in /films/old"},
		"overlapping lists":  {jobs{jobWithout(5, "/a", "/b"), jobWithout(4, "/b", "/c")}, "yes but up to 4 files (4.0 GiB) in /b"},
		"a new list":         {jobs{jobWithout(0, "/my films")}, "yes but new large files in '/my films'"},
		"a changed list":     {jobs{shortened, films}, "yes but up to 3 files (3.0 GiB)"},
		"a monitor":          {jobs{jobWithout(3)}, "yes but 3 files (3.0 GiB)"},
		"a monitor of two":   {jobs{jobWithout(3), jobWithout(2)}, "yes but up to 2 files (2.0 GiB)"},
	} {
		f := protectedBox()
		f.BackupJobs = c.jobs
		if got := leftOutAgainst(protection.SiteLoss, f); got != c.want {
			t.Errorf("%s: got %q; want %q", name, got, c.want)
		}
		if w := jobWarnings(f, noon); len(w) > 0 && name == "one job" {
			t.Errorf("the owner's choice causes %+v", w)
		}
	}
}

func TestAStoreWithoutAStandbyLacksWhatItsBackupLacks(t *testing.T) {
	f := protectedBox()
	f.BackupJobs = []backupjob.Job{jobWithout(3, "/films")}
	if got := leftOutAgainst(protection.StoreDisk, f); got != "" {
		t.Errorf("with a standby: %s", got)
	}
	f.Pool.Standby.State = report.StandbyOff
	expect.Contains(t, leftOutAgainst(protection.StoreDisk, f), "yes but 3 files (3.0 GiB) in /films")
	expect.Contains(t, storeExposure(f), "are lost, and that backup leaves some files out")
	f.BackupJobs = append(f.BackupJobs, jobWithout(0))
	f.BackupJobs[1].Target = "/media/usb"
	if got := leftOutAgainst(protection.StoreDisk, f); got != "" {
		t.Errorf("with a whole backup on a disk: %s", got)
	}
}

func TestAMissingFolderWarnsWithoutItsPath(t *testing.T) {
	f := protectedBox()
	f.BackupJobs = []backupjob.Job{jobWithout(0, "/secret")}
	f.BackupJobs[0].LeftOut.Missing = []string{"/secret"}
	w := jobWarnings(f, noon)
	if len(w) != 1 || w[0].Kind != WarnJobFolder || strings.Contains(fmt.Sprint(w), "secret") {
		t.Fatalf("%+v", w)
	}
	expect.Contains(t, w[0].Cause+w[0].Next, "did not find 1 folder", "dfs backup job ls", "--leave-out")
	f.BackupJobs[0].LeaveOut = []string{"/renamed"}
	if w := jobWarnings(f, noon); len(w) > 0 {
		t.Errorf("with a corrected list: %+v", w)
	}
}
