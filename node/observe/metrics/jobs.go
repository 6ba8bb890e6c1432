package metrics

import (
	"time"

	"dfs/internal/client/backupjob"
)

func exportJobs(all sink, jobs []backupjob.Job) {
	for _, j := range jobs {
		out := all.with("name", j.Name) // Prometheus has a label "job" of its own
		out.gauge("backup_job_last_good_timestamp_seconds", "When the job's last good backup began; 0 if it has none.",
			float64(max(0, j.LastGood.Unix())))
		out.flag("backup_job_failing", "Whether the job's last run failed.", j.Error != "")
		out.flag("backup_job_overdue", "Whether the job's next backup is late.", j.Overdue(time.Now()))
		out.flag("backup_job_damaged", "Whether the job's last verification found damage.", j.Damage != "")
	}
}
