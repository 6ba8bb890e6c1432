package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"dfs/blockstore/cutplan"
	"dfs/host/setup"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/node"
)

// cutLog is dfs node recover --cut-log.
func (r *recovery) cutLog(ctx context.Context, fillFrom []string) (err error) {
	others := make([]string, len(fillFrom))
	for i, dir := range fillFrom {
		if others[i], err = vault.At(dir).Data(); err != nil {
			return err
		}
	}
	if err := r.refuseOldStore(); err != nil {
		return err
	}
	cut, err := node.PlanCut(r.data, others, r.log)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, cut.Close()) }()
	s := cut.Summary()
	if err := r.confirm(ctx, s.Node, cutText(s, r.data)); err != nil {
		return err
	}
	cluster, err := cut.Commit()
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(r.out, "%sIf that check finds problems, run dfs fsck --repair before you write.\n"+
		"The old log is in %s. Keep it, and the others' old data, until the check passes.\n",
		recoveredText(s.Node, cluster), escape.Line(s.Aside))
	return err
}

func (r *recovery) refuseOldStore() error {
	if r.acceptsOldStore {
		return nil
	}
	if adopt := setup.AdviseStandby(r.data, r.configDir); adopt != "" {
		return errors.New(errors.KindStale, "nothing was changed, because a standby has changes that the cut would lose; "+
			"--accept-old-store cuts anyway. To bring the node back from that standby, run: %s", adopt)
	}
	if missing := setup.MissingStandbyDisk(r.data); missing != "" {
		return errors.New(errors.KindStale, "nothing was changed, because the pool disk %s is missing, and may have a standby "+
			"with the changes that the cut would lose: mount it, or add --accept-old-store", escape.ShellWord(missing))
	}
	return nil
}

// cutText says what a cut keeps and gives up.
func cutText(s cutplan.Summary, data string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s is the data directory of node %s of cluster %s\n", escape.Line(data), s.Node, s.Cluster)
	fmt.Fprintf(&b, "  last checkpoint    entry %d\n", s.Checkpoint)
	for _, dir := range slices.Sorted(maps.Keys(s.Filled)) {
		fmt.Fprintf(&b, "  entries filled in  %d from %s\n", s.Filled[dir], escape.Line(dir))
	}
	fmt.Fprintf(&b, "\nKept:  everything up to entry %d of term %d%s.\n", s.Kept.Index, s.Kept.Term, writtenAt(s.Kept.Time))
	fmt.Fprintf(&b, "Lost:  %s\n", strings.Join(lossLines(s), "\n       "))
	fmt.Fprintf(&b, "After: node %s alone is a new cluster. Its old log moves to %s.\n", s.Node, escape.Line(s.Aside))
	if s.Snapshot != "" {
		fmt.Fprintf(&b, "       The snapshot %s keeps the files as the cut leaves them.\n", s.Snapshot)
	}
	if len(s.Others) > 0 {
		fmt.Fprintf(&b, "       The others (%s) must never run again with the data they have. If a majority of the\n"+
			"       members can start, do not cut: start them, and replace this node.\n", escape.Line(strings.Join(s.Others, ", ")))
	}
	return b.String()
}

func lossLines(s cutplan.Summary) (lines []string) {
	add := func(applies bool, format string, args ...any) {
		if applies {
			lines = append(lines, escape.Line(fmt.Sprintf(format, args...)))
		}
	}
	loss, loses := s.Loss, s.Obstacle != nil
	add(!loses, "no entry that the given logs show.")
	add(loses, "%s%s, even acknowledged ones.", s.LostEntries(), writtenAt(s.Newest.Time))
	add(loses, "  cause: %v", s.Obstacle)
	add(loss.Writes > 0, "  batches of changes to files: at least %d, by %s", loss.Writes, strings.Join(loss.Sessions, ", "))
	add(loss.CatalogChanges > 0, "  changes to settings, accounts or keys: at least %d", loss.CatalogChanges)
	add(len(loss.CreatedSnapshots) > 0, "  snapshots: %s", strings.Join(loss.CreatedSnapshots, ", "))
	add(len(loss.RemovedSnapshots) > 0, "  removed snapshots that return, perhaps damaged: %s",
		strings.Join(loss.RemovedSnapshots, ", "))
	add(true, "Any later entry that has left no trace in these logs is lost too.")
	add(true, "A file that a lost entry has changed may be old, new, a mix of both, or gone.")
	add(len(s.Filled) < len(s.Others), "The other members' logs may have more: add each with --fill-from DIR.")
	return lines
}

func writtenAt(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return " (" + t.UTC().Format(time.RFC3339) + ")"
}
