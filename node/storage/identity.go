package storage

import (
	"context"
	"slices"
	"time"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/retry"
	"dfs/pool/disk"
	"dfs/pool/slot"
)

const identifyEvery = 20 * time.Millisecond

// identity is the disk that a drive expects. Two drives exchange theirs when one finds the other's disk, so a node
// finds its disks at any of its paths. A clone needs its original's path, or an Add.
type identity struct {
	id         slot.DiskID // 0 until a new disk has its label
	cluster    string
	hardware   disk.Hardware   // as of the last time that the disk was open
	protection disk.Protection // likewise
	refusal    string          // from the leader's last reply
}

// identify gives the drive an open disk, if the node expects that disk and does not have it elsewhere. k is the disk's
// keeper, or nil for a locked disk.
func (d *drive) identify(ctx context.Context, opened *disk.Disk, k *keeper) error {
	ctx, cancel := context.WithTimeout(ctx, openWait)
	defer cancel()
	for {
		undecided, err := d.tryIdentify(opened, k)
		if !undecided || retry.Sleep(ctx, identifyEvery) != nil {
			return err
		}
	}
}

func (d *drive) tryIdentify(opened *disk.Disk, k *keeper) (undecided bool, err error) {
	s, label := d.service, opened.Label()
	s.mu.Lock()
	defer s.mu.Unlock()
	if label.ID == 0 && opened.IsLocked() { // its sentinel is damaged, so only the unlock will tell
		label = disk.Label{ID: d.id, Cluster: d.cluster}
	}
	i := slices.IndexFunc(s.drives, func(other *drive) bool { return other.id == label.ID })
	isExpected := d.id == label.ID || d.id == 0 && i < 0
	if !isExpected {
		d.problem = d.missing(label.ID)
		if label.ID == 0 || d.id == 0 || i < 0 || s.drives[i].hasDisk() {
			return false, d.problem
		}
		owner := s.drives[i]
		if owner.isClone(opened) {
			d.problem = errors.New(errors.KindNotExist, "%s holds a clone of disk %v instead of disk %v; mount the "+
				"right disk, or if the clone's original is gone for good, run: dfs disk add %[1]s",
				escape.ShellWord(d.path), label.ID, d.id)
			return false, d.problem
		}
		// Not every clone is recognised, so the disk's own path must have been tried first.
		if owner.problem == nil || !d.exchange(owner) {
			return true, d.problem
		}
	}
	d.id, d.cluster = label.ID, label.Cluster
	d.hardware = opened.Hardware
	d.protection = opened.Protection()
	switch {
	case k != nil:
		d.keeper, d.problem = k, nil
	case d.lockedDisk() == nil: // else the problem already says why the disk stays locked
		d.problem = lockedError{disk: opened, error: errors.New(errors.KindAccess,
			"%s is locked until node %s has its key from the leader; if that lasts, see: dfs status",
			escape.ShellWord(d.path), s.opt.Node)}
	}
	return false, nil
}

// hasDisk reports whether the drive has found its disk. It needs Service.mu.
func (d *drive) hasDisk() bool { return d.keeper != nil || d.lockedDisk() != nil }

// isClone reports whether a disk with the label of the drive's disk is known to be a clone. It needs Service.mu.
func (d *drive) isClone(found *disk.Disk) bool {
	if !found.IsLocked() {
		return found.Status().Scrub.Cloned
	}
	// Only a copy of the whole device is still a vault, and such a copy differs in nothing but the serial number.
	own, other := d.hardware.Serial, found.Hardware.Serial
	return own != "" && other != "" && own != other
}

// exchange needs Service.mu. It fails while drives are started or stopped.
func (d *drive) exchange(other *drive) bool {
	select {
	case d.service.changing <- struct{}{}:
		defer func() { <-d.service.changing }()
	default:
		return false
	}
	d.identity, other.identity = other.identity, d.identity
	other.problem = other.missing(0)
	return true
}

// checkVacant fails if another drive has a disk open at one of the paths, as after a replacement.
func (d *drive) checkVacant(paths ...string) error {
	d.service.mu.Lock()
	defer d.service.mu.Unlock()
	for _, other := range d.service.drives {
		if other != d && slices.Contains(paths, other.path) && other.hasDisk() {
			return errors.New(errors.KindNotExist, "disk %v has replaced disk %v; if that is gone for good, run: "+
				"dfs disk forget %[2]v", other.id, d.id)
		}
	}
	return nil
}

// missing returns the error for a path that has the disk found, or no disk, instead of the remembered one. It needs
// Service.mu, unless the drive is stopped.
func (d *drive) missing(found slot.DiskID) error {
	path := escape.ShellWord(d.path)
	if found != 0 {
		return errors.New(errors.KindNotExist,
			"%s holds disk %v instead of disk %v; mount the right disk, or run: dfs disk add %[1]s", path, found, d.id)
	}
	return errors.New(errors.KindNotExist,
		"disk %v is not mounted at %s; mount it, or if it is gone for good, run: dfs disk forget %[1]v", d.id, path)
}

// record needs Service.mu.
func (d *drive) record() record {
	return record{Path: d.path, ID: d.id, Cluster: d.cluster, Hardware: d.hardware}
}
