package verdict

import (
	"cmp"
	"slices"
	"time"

	"dfs/admin/protection"
	"dfs/internal/client/backupjob"
	"dfs/internal/vocab/leaveout"
)

// leftOutByAll returns what none of the current jobs backs up, or nil. A job reports only its totals, so if
// one leaves out /a and /b, and another /b and /c, the smaller totals are an upper bound for /b.
func leftOutByAll(jobs []backupjob.Job, now time.Time) *protection.LeftOut {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(j backupjob.Job) bool { return !isCurrent(j, now) })
	if len(jobs) == 0 || slices.ContainsFunc(jobs, leavesNothingOut) {
		return nil
	}
	fullest := slices.MinFunc(jobs, func(a, b backupjob.Job) int { return cmp.Compare(a.LeftOut.Bytes, b.LeftOut.Bytes) })
	gap := &protection.LeftOut{Totals: fullest.LeftOut.Totals}
	var candidates []string
	for _, j := range jobs {
		folders := leftOutFolders(j)
		countsEarlierList := j.LeaveOutChanged && j.LeftOut.Files > 0
		if len(folders) == 0 || countsEarlierList { // a monitor gets no paths
			gap.AtMost = len(jobs) > 1
			return gap
		}
		candidates = append(candidates, folders...)
	}
	slices.Sort(candidates)
	for _, path := range slices.Compact(candidates) {
		backsItUp := func(j backupjob.Job) bool { return !leaveout.Covers(leftOutFolders(j), path) }
		if !slices.ContainsFunc(jobs, backsItUp) {
			gap.Paths = append(gap.Paths, path)
		}
	}
	if len(gap.Paths) == 0 {
		return nil
	}
	gap.AtMost = slices.ContainsFunc(leftOutFolders(fullest), func(path string) bool { return !leaveout.Covers(gap.Paths, path) })
	return gap
}

func leavesNothingOut(j backupjob.Job) bool {
	return j.LeftOut.Files == 0 && len(leftOutFolders(j)) == 0
}

// leftOutFolders returns the job's list without the paths that its last backup did not find.
func leftOutFolders(j backupjob.Job) []string {
	return slices.DeleteFunc(slices.Clone(j.LeaveOut), func(path string) bool { return slices.Contains(j.LeftOut.Missing, path) })
}
