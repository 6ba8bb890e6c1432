package procfs

import (
	"slices"
	"strings"

	"dfs/internal/base/hostfile/mountinfo"
)

// mountsWithin reports whether table has a mount inside a dfs mount whose path there goes through name.
func mountsWithin(table, name string) bool {
	mounts := mountinfo.Parse(table)
	dfsPoints := map[string]string{} // by mount id
	for _, m := range mounts {
		if m.IsDFS() {
			dfsPoints[m.ID] = m.Point
		}
	}
	return slices.ContainsFunc(mounts, func(m mountinfo.Mount) bool {
		point, inDFS := dfsPoints[m.ParentID]
		return inDFS && slices.Contains(strings.Split(strings.TrimPrefix(m.Point, point), "/"), name)
	})
}
