package backup

import (
	"context"
	"crypto/sha256"
	"fmt"

	"dfs/internal/base/flow"
)

// RecordRepositoryRun reports a run into a repository to the cluster. unfinished is the snapshot of a backup that is
// yet to finish, or "". A failure gives only a notice.
//
// The recorded mount point equals no real one. So Location.Check refuses the path once the repository's disk is
// unmounted or emptied. A run would otherwise create a repository there, without encryption.
func RecordRepositoryRun(ctx context.Context, c Cluster, id, address string, remote bool, unfinished string,
	to flow.Reporter,
) {
	l := Location{place: fmt.Sprintf("%x", sha256.Sum256([]byte(address)))}
	if local, err := Locate(address); err == nil && !remote {
		l = Location{local.place, local.mountPoint + " and held a repository"}
	}
	l.Record(ctx, c.Runs, id, unfinished, to)
}
