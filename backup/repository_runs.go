package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"dfs/backup/target"
	"dfs/blockstore"
	"dfs/internal/base/flow"
	"dfs/internal/wire/snapshotpb"
)

// heldRepository ends the recorded mount point of a repository.
const heldRepository = " and held a repository"

// RecordRepositoryRun reports a run into a repository to the cluster. unfinished is the snapshot of a backup that is
// yet to finish, or "". A failure gives only a notice.
//
// The recorded mount point equals no real one. So Location.Check refuses the path once the repository's disk is
// unmounted or emptied. A run would otherwise create a repository there, without encryption.
func RecordRepositoryRun(ctx context.Context, c Cluster, id string, a target.Address, unfinished string, to flow.Reporter) {
	address := a.String()
	l := Location{place: fmt.Sprintf("%x", sha256.Sum256([]byte(address)))}
	if local, err := Locate(address); err == nil && !a.Remote() {
		l = Location{local.place, local.mountPoint + heldRepository}
	}
	run := &snapshotpb.BackupRun{DirectoryId: id, Place: l.place, MountPoint: l.mountPoint, Unfinished: unfinished}
	run.StaysInBox = c.IsOnMember && !target.Locate(ctx, a, target.Credentials{}).IsElsewhere(a.Remote())
	record(ctx, c.Runs, run, to)
}

// SnapshotPrefix returns how the names of the snapshots of a repository or a chain begin.
func SnapshotPrefix(id string) string { return "backup-" + id + "-" }

// RecordChainEnd makes dfs status report the first backup of the directory with this id as unfinished, until a run
// records otherwise. Status looks at the directory's oldest snapshot. The record has a place of its own, so it does
// not change what CheckChain compares. A failure gives only a notice.
func RecordChainEnd(ctx context.Context, runs Runs, id string, oldestFirst []blockstore.Snapshot, to flow.Reporter) {
	for _, s := range oldestFirst {
		if strings.HasPrefix(s.Name, SnapshotPrefix(id)) {
			place := fmt.Sprintf("%x", sha256.Sum256([]byte("chain "+id)))
			record(ctx, runs, &snapshotpb.BackupRun{DirectoryId: id, Place: place, Unfinished: s.Name}, to)
			return
		}
	}
}
