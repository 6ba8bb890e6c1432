package online

import (
	"context"
	"fmt"
	"slices"

	"dfs/admin"
	"dfs/fs/fsck"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// fsck is backup.Cluster.Fsck.
func (c Cluster) fsck(ctx context.Context, snapshot string) (damage string, _ error) {
	report, err := c.Admin.FsckSnapshot(ctx, "", snapshot, nil)
	if err != nil {
		return "", fmt.Errorf("fsck could not check its snapshot: %w", err)
	}
	return firstCopiedProblem(report)
}

func firstCopiedProblem(report *admin.FsckReport) (string, error) {
	for _, p := range report.Problems {
		if kind := fsck.Kind(p.Kind); isCopied(kind) {
			return escape.Line(fsck.Problem{Kind: kind, Ino: p.Ino, Text: p.Text}.String()), nil
		}
	}
	if report.Omitted > 0 {
		return "", errors.New(errors.KindTooBig, "the cluster has too many other problems; see dfs fsck")
	}
	// Only earlier backups have the data of a zeroed file, so this one must not replace them.
	if slices.ContainsFunc(report.Losses, func(l fsck.Loss) bool { return l.Kind == fsck.ZeroedData }) {
		return "", errors.New(errors.KindCorrupt, "some files have zeros in place of lost data; dfs fsck names them")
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
