package metrics

import (
	"strconv"

	"dfs/internal/vocab/quota"
)

// exportQuotas names a quota by its directory's inode, because monitors see no paths.
func exportQuotas(all sink, quotas []quota.Report) {
	for _, q := range quotas {
		out := all.with("inode", strconv.FormatUint(q.Inode, 10))
		out.gauge("quota_used_bytes", "Space that is charged to the quota.", float64(q.UsedBytes))
		out.gauge("quota_limit_bytes", "The quota's limit on space, or 0.", float64(q.LimitBytes))
		out.gauge("quota_used_files", "Inodes that are charged to the quota.", float64(q.UsedFiles))
		out.gauge("quota_limit_files", "The quota's limit on inodes, or 0.", float64(q.LimitFiles))
		out.flag("quota_counting", "Whether existing files are still being counted.", q.Counting)
	}
}
