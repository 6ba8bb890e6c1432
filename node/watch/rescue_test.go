package watch

import (
	"testing"
	"time"

	"dfs/admin"
)

func TestRescuedFilesAreReportedUntilTheFolderIsEmpty(t *testing.T) {
	simulate(t, func(w *world) {
		rescued := func(dirs ...string) {
			w.locked(func() {
				w.warnings = nil
				for _, dir := range dirs {
					w.warnings = append(w.warnings, admin.Warning{Kind: admin.WarnRescued, Subject: dir})
				}
			})
		}
		rescued("/dfs-rescued/1000")
		w.expect(soon, "a:problem")
		rescued("/dfs-rescued/1000", "/dfs-rescued/1001")
		w.expect(soon, "a:problem")
		rescued("/dfs-rescued/1001")
		w.expect(day+time.Hour, "a:reminder")
		rescued()
		w.expect(soon, "a:resolved")
	})
}

func TestAbsentSessionIsNoProblem(t *testing.T) {
	s := &admin.Status{Verdict: admin.Healthy, Absent: []admin.AbsentSession{{ID: 2, AbsentFor: 2 * day}}}
	if problems := problemsOf(s); len(problems) > 0 {
		t.Errorf("the problems are %v", problems)
	}
}
