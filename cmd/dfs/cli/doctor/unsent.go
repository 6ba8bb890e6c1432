package doctor

import (
	"fmt"

	"dfs/fileserver/mounting"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/unsent"
	"dfs/internal/vocab/away"
)

// unsentNamesMax is how many files of one bundle a finding names.
const unsentNamesMax = 100

// checkUnsent names the files that this user's mounts have left on this machine.
func checkUnsent(c check, dirs []string) {
	for _, e := range unsent.List(dirs) {
		aside := advice.MoveAside(e.Path)
		b, err := e.Open(nil)
		if err != nil {
			next := "look for lost files in the mount's log, then run: " + aside
			if errors.Is(err, errors.KindTooNew) {
				next = "upgrade dfs, and mount again"
			} else if errors.Is(err, errors.KindPermission) {
				next = "mount as its owner, and give it the mode 600"
			}
			c.add(Warning, fmt.Sprintf("the unsent files in %s cannot be read: %v", e.Path, err), next)
			continue
		}
		b.Close()
		changed := "permissions"
		if n := max(len(b.Paths), b.Files); n > 0 {
			changed = mounting.ListFiles(away.Files{Count: n, First: b.Paths[:min(len(b.Paths), unsentNamesMax)]})
		}
		text := fmt.Sprintf("%s has unsent changes to %s of cluster %s", e.Path, changed, b.Cluster)
		switch {
		case e.IsDamaged:
			c.add(Warning, text+"; it is damaged, and only its whole files were rescued",
				"look for lost files in the mount's log, then run: "+aside)
		case len(e.CopiedTo) > 0:
			c.add(Warning, text+"; they were rescued into a restored cluster",
				"if the original cluster is gone for good, run: "+aside)
		default:
			c.add(Warning, text, "mount that cluster as this user, neither thin nor read-only; if it is mounted, see dfs status")
		}
	}
}
