package year

import (
	"fmt"
	"os"
	"path/filepath"

	"dfs/tests/support/testcluster"
)

const snapshotsKept, backupsKept = 3, 2

// nights takes the snapshots and the backups, and remembers what each must hold. It has a retention of its own,
// because the cluster's schedule follows the real calendar.
type nights struct {
	*files
	repository   string
	snapshots    map[string]tree
	backups      map[int]tree
	lastSnapshot string // of a backup
}

// backup is a part of what dfs backup and dfs backup ls print.
type backup struct {
	Number   int    `json:"number"`
	Snapshot string `json:"snapshot"`
}

func newNights(f *files) *nights {
	n := &nights{
		files:      f,
		repository: filepath.Join(f.Dir, "repository"),
		snapshots:  map[string]tree{},
		backups:    map[int]tree{},
	}
	n.Run("backup", "init", n.repository)
	n.backUp()
	return n
}

func snapshotOf(day int) string { return fmt.Sprint("day-", day) }

// run must succeed on a full cluster too, and with a box or a disk down.
func (n *nights) run(day int) {
	n.Run("snapshot", "create", snapshotOf(day))
	n.snapshots[snapshotOf(day)] = n.tree()
	if expired := snapshotOf(day - snapshotsKept); n.snapshots[expired] != nil {
		n.removeSnapshots(expired)
	}
	n.backUp()
}

// removeSnapshots first checks the file that has been overwritten since.
func (n *nights) removeSnapshots(names ...string) {
	for _, name := range names {
		image, err := os.ReadFile(n.desk.Path(".dfs/snapshots", name, imageName))
		must(n.t, err)
		if hashOf(image) != n.snapshots[name][imageName] {
			n.t.Fatalf("%s has changed in snapshot %s", imageName, name)
		}
		delete(n.snapshots, name)
	}
	n.Run(append([]string{"snapshot", "rm"}, names...)...)
}

func (n *nights) backUp() {
	made := testcluster.Query[backup](n.t, n.Cluster, "backup", n.repository)
	n.backups[made.Number] = n.tree()
	delete(n.snapshots, n.lastSnapshot)
	n.snapshots[made.Snapshot] = n.tree()
	n.lastSnapshot = made.Snapshot

	n.Run("backup", "prune", "--keep", fmt.Sprint(backupsKept), n.repository)
	delete(n.backups, made.Number-backupsKept)
}
