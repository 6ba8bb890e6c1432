package online

import (
	"context"
	"fmt"
	"time"

	"dfs/admin"
	"dfs/backup/archive"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// fsckSilenceMax ends a check on a member whose reads hang, because the run holds its target's lock meanwhile.
const fsckSilenceMax = 15 * time.Minute

// fsck is backup.Cluster.Fsck.
func (c Cluster) fsck(ctx context.Context, snapshot string, without archive.LeftOut) (damage string, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(fsckSilenceMax, cancel)
	defer silence.Stop()
	report, err := c.Admin.FsckSnapshot(ctx, "", snapshot, func(admin.FsckProgress) { silence.Reset(fsckSilenceMax) })
	if err != nil {
		return "", fmt.Errorf("fsck could not check its snapshot: %w", err)
	}
	return firstCopiedProblem(report, without)
}

func firstCopiedProblem(report *admin.FsckReport, without archive.LeftOut) (string, error) {
	for _, p := range report.Problems {
		if kind := fsck.Kind(p.Kind); isCopied(kind) {
			return escape.Line(fsck.Problem{Kind: kind, Ino: p.Ino, Text: p.Text}.String()), nil
		}
	}
	for _, l := range report.Losses { // only earlier backups have the data of a zeroed file
		if l.Kind == fsck.ZeroedData && !without.Has(l.Ino) || l.Kind == fsck.BadList {
			return "a file has zeros in place of lost data", nil
		}
	}
	if report.Omitted > 0 {
		return "", errors.New(errors.KindTooBig, "the cluster has too many other problems; see dfs fsck")
	}
	return "", nil
}

// isCopied reports whether a backup has a problem of its snapshot too. It holds none of the cluster's counters, and
// nothing about pool disks. If it needs data that those have lost, it is incomplete.
func isCopied(kind fsck.Kind) bool {
	switch kind {
	case fsck.UsedCount, fsck.BadQuota, fsck.LeakedSlots, fsck.ShortCopy, fsck.LostData, fsck.UnreachableData:
		return false
	}
	return true
}
