package setup

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/newest"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/node"
	"dfs/node/poolleader"
	"dfs/node/storage"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

// standbyLagMax is by how much the disks may be newer than a standby that was working when the store died.
const standbyLagMax = 5 * time.Minute

// checkAge reports whether a standby is to replace the store. Otherwise it sets NewerDisk, and refuses an old store. It
// skips a store that it cannot read, because the node makes the same test before it changes a disk.
func (a *Adoption) checkAge(ctx context.Context, opt AdoptOptions, store string) (takesStandby bool, _ error) {
	state, stored, err := node.Inspect(store)
	switch {
	case errors.Is(err, errors.KindBusy), errors.Is(err, errors.KindTooNew):
		return false, nil
	case err != nil: // AdviseStandby reads around any damage too
		found, err := node.SurveyStandby(store)
		return err == nil && findNewerStandby(found, a.Disks) != nil, nil
	case len(stored.OtherVoters) > 0: // their logs may be longer
		return false, nil
	}
	newer := findNewerStandby(node.Survey{State: state, Stored: stored}, a.Disks)
	if newer != nil && !opt.AcceptOldStore {
		a.couldKeepStore = true
		return true, nil
	}
	clusters := state.Pool().Clusters
	a.IsRecovered = len(clusters) > 0 && !slices.Contains(clusters, stored.Cluster)
	if a.IsRecovered {
		return false, nil
	}
	a.NewerDisk = findNewerDisk(ctx, state, stored.LastIndex, a.Disks, (*disk.Disk).Frontier)
	if newer != nil {
		a.NewerDisk = newer.disk.Path
	}
	if a.NewerDisk != "" && !opt.AcceptOldStore {
		return false, errOldStore(opt.Data, a.NewerDisk)
	}
	return false, nil
}

// findDiskWrittenLater returns the path of a disk whose data proves that the standby had stopped, or "". That is for a
// standby without a minimum, such as one of release 0.9. The frontier alone proves nothing, because the disks are ahead of
// each standby by some seconds. The times alone do not either, because a disk erases long after the last entry. A standby
// that loses entries in a cut counts as stopped at the damage.
func (s *standby) findDiskWrittenLater(ctx context.Context, disks []storage.Location) string {
	newer := findNewerDisk(ctx, s.state, s.LastIndex, disks, (*disk.Disk).DataFrontier)
	if s.cut.Obstacle != nil {
		return cmp.Or(newer, s.disk.Path)
	}
	wasWrittenLater := func(d storage.Location) bool { return d.Found && hasCopyAfter(d.Path, s.Written.Add(standbyLagMax)) }
	if newer == "" || !slices.ContainsFunc(disks, wasWrittenLater) {
		return ""
	}
	return newer
}

// hasCopyAfter reports whether a copy on a disk is known to have changed after a time.
func hasCopyAfter(path string, limit time.Time) bool {
	dir, err := vault.At(path).Data()
	if err != nil {
		return false
	}
	opened, err := disk.OpenOffline(dir)
	if err != nil {
		return false
	}
	defer func() { _ = opened.Close() }() // it was only read
	return slices.ContainsFunc(opened.Copies, func(c disk.OfflineCopy) bool {
		info, err := os.Stat(c.Path)
		return err == nil && info.ModTime().After(limit)
	})
}

// frontierFunc is a method of disk.Disk.
type frontierFunc func(*disk.Disk, context.Context) (slot.Frontier, error)

// findNewerDisk returns the path of a disk that is ahead of a state, or "". It unlocks all disks whose keys the state has.
func findNewerDisk(ctx context.Context, state *blockstore.State, lastIndex uint64, disks []storage.Location,
	read frontierFunc) (newer string) {
	limit := state.Pool().Frontier(lastIndex)
	for _, d := range disks {
		if !d.Found {
			continue
		}
		if shown, err := readFrontier(ctx, d.Path, state, read); err == nil && shown.IsAheadOf(limit) {
			newer = cmp.Or(newer, d.Path)
		}
	}
	return newer
}

// readFrontier unlocks an encrypted disk with its key from the state.
func readFrontier(ctx context.Context, path string, state *blockstore.State, read frontierFunc) (slot.Frontier, error) {
	ctx, cancel := context.WithTimeout(ctx, disk.HangAfter)
	defer cancel()
	opened, err := disk.Open(ctx, disk.OS{}, path, "")
	if err == nil && opened.IsLocked() {
		opened.Close()
		if err := disk.Unlock(ctx, path, poolleader.StoredKey(state, opened.Protection().KeyID)); err != nil {
			return slot.Frontier{}, err
		}
		opened, err = disk.Open(ctx, disk.OS{}, path, "")
	}
	if err != nil {
		return slot.Frontier{}, err
	}
	defer opened.Close()
	return read(opened, ctx)
}

func errOldStore(data, newerDisk string) error {
	return errors.New(errors.KindStale, `the store in %s is older than its pool: %s holds data that the store does not know. Nothing was changed.
  If a newer store exists, such as a mirror's other half, mount it, and give it with --data.
  To go on without the newer files, repeat this command with --accept-old-store.`,
		escape.ShellWord(data), escape.ShellWord(newerDisk))
}

func errOldStandby(s *standby, disks []storage.Location, skipped []error) error {
	if s.cut.Obstacle != nil {
		return errors.New(errors.KindCorrupt, `the log of the standby %s is damaged. Nothing was changed.%s
  %s
  If the store or a pool disk with another standby exists, mount it, and give it with --data or --disk.
  To go on with that loss, repeat this command with --accept-old-store.`,
			escape.ShellWord(s.path), listOf(skipped), CutCost(s.cut))
	}
	return errors.New(errors.KindStale, `the standby %s had stopped: it was last changed at %s, and all later changes are lost with it. Nothing was changed.%s
  If the store or a pool disk with a newer standby exists, mount it, and give it with --data or --disk.
  The pool disks may still have the later large files. To copy all files to a new directory DEST, first run:
    %s
  To go on without the newer files, repeat this command with --accept-old-store.`,
		escape.ShellWord(s.path), timeText(s.Written), listOf(skipped), salvageCommand(disks))
}

func salvageCommand(disks []storage.Location) string {
	return "dfs salvage" + newest.DiskFlags(foundPaths(disks)) + " DEST"
}

// CutCost says what the cut of a standby's log gives up.
func CutCost(cut cutplan.Summary) string {
	const effect = " A file that they changed may be old, new, a mix of both, or gone."
	if cut.IsEndLost {
		return fmt.Sprintf("All changes after %s are lost (log %s).", timeText(cut.Kept.Time), cut.LostEntries()) + effect
	}
	return fmt.Sprintf("The changes from %s to %s are lost (log %s).",
		timeText(cut.Kept.Time), timeText(cut.Newest.Time), cut.LostEntries()) + effect
}

// isUnread reports whether a disk is missing, or has stayed locked.
func isUnread(d storage.Location) bool {
	_, err := vault.At(d.Path).Data()
	return !d.Found || err != nil
}

// errUnreadDisk prevents this loss: the standby's disk was away, a newer standby was built on another disk, and now only
// the first disk is mounted. Nothing then shows that the standby is old, and a clean fsck would free the newer files.
func errUnreadDisk(s *standby, path string, skipped []error) error {
	return errors.New(errors.KindStale, `the pool disk %s is missing or does not open, and may have a newer standby. Nothing was changed.%s
  Mount it, and give it with --disk if its path is new.
  If it is gone for good, repeat this command with --accept-old-store. That takes %s, last changed at %s.`,
		escape.ShellWord(path), listOf(skipped), escape.ShellWord(s.path), timeText(s.Written))
}

func timeText(t time.Time) string {
	if t.IsZero() {
		return "an unknown time"
	}
	return t.Local().Format(time.DateTime)
}
