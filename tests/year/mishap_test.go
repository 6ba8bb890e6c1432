package year

import (
	"maps"
	"os"
	"slices"
	"strings"

	"dfs/tests/support/testcluster"
)

// undoMishap removes or empties the oldest photo that a snapshot has, and restores it. That photo is the next to be
// cleaned up, so its slots are dropped again while the collector still has them in mind.
func (n *nights) undoMishap(day int) (isDone bool) {
	current := n.tree()
	photos, _ := n.list(photosDir)
	photos = slices.DeleteFunc(photos, func(name string) bool { return !strings.HasSuffix(name, ".raw") })
	for _, snapshot := range slices.Sorted(maps.Keys(n.snapshots)) {
		i := slices.IndexFunc(photos, func(name string) bool { return n.snapshots[snapshot][name] == current[name] })
		if i < 0 {
			continue
		}
		if day%2 == 0 {
			must(n.t, os.Remove(n.desk.Path(photos[i])))
		} else {
			must(n.t, os.Truncate(n.desk.Path(photos[i]), 0))
		}
		n.restorePhoto(snapshot, photos[i])
		return true
	}
	return false
}

func (n *nights) restorePhoto(snapshot, photo string) {
	result := testcluster.Query[struct {
		Undo   string `json:"undo_snapshot"`
		Copied int
	}](n.t, n.Cluster, "snapshot", "restore", snapshot, "/"+photo)
	data, err := os.ReadFile(n.server.Path(photo))
	must(n.t, err)
	if hashOf(data) != n.snapshots[snapshot][photo] {
		n.t.Fatalf("%s is not as in snapshot %s", photo, snapshot)
	}
	if result.Copied > 0 {
		n.t.Errorf("%s was copied", photo)
	}
	if result.Undo != "" { // an import that was refused leaves an empty photo
		n.Run("snapshot", "rm", result.Undo)
	}
}
