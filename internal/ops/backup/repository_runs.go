package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
)

// RecordRepositoryRun reports a run into a repository to the cluster. unfinished is the snapshot of a backup that is
// yet to finish, or "". A failure gives only a notice.
//
// The recorded mount point equals no real one. So ToDirectory refuses the path once the repository's disk is unmounted
// or emptied, where it would otherwise start a chain without encryption.
func RecordRepositoryRun(ctx context.Context, c Cluster, id, address string, remote bool, unfinished string,
	to Reporter,
) {
	r := &run{job: job{cluster: c, options: Options{Reporter: to}}, id: id}
	r.location.place = fmt.Sprintf("%x", sha256.Sum256([]byte(address)))
	if local, err := locate(address); err == nil && !remote {
		r.location = location{local.place, local.mountPoint + " and held a repository"}
	}
	r.record(ctx, unfinished)
}
