package disk

import (
	"context"
	"time"

	"dfs/internal/base/errors"
)

// ProbeEvery lies between two reads that prove that an idle disk works. Each one wakes a sleeping disk.
const ProbeEvery = 24 * time.Hour

// Poll asks the kernel about the disk's health and free space, and closes idle copies. Call it about once a second.
// It causes no I/O on an idle disk.
//
// After an error the disk serves nothing any more, and must be closed: an open directory would keep the file system
// from being repaired or mounted again. KindNotExist means that the disk is no longer at its path.
func (d *Disk) Poll(ctx context.Context) error {
	var measured error
	err := d.run(ctx, func() error {
		d.closeIdle(copyIdleMax)
		d.settle()
		d.recount()
		measured = d.measure()
		return nil
	})
	if err != nil || isShortage(measured) { // Status shows a hanging disk
		return nil
	}
	return measured
}

// Probe reads from the device at its first call, once in ProbeEvery, and after a failed read. Status shows a failure.
// It also finds out whether a disk that has refused space has room again. It may write, so the disk must be the
// caller's.
func (d *Disk) Probe(ctx context.Context) {
	if bytes, due := d.dueTrial(); due {
		trial := func() error { return d.tryLimit(bytes) }
		_ = d.run(ctx, func() error { return d.freeing(trial) }) // Room shows the result
	}
	d.mu.Lock()
	due := d.status.Failure == nil && !time.Now().Before(d.nextProbe)
	d.mu.Unlock()
	if due {
		_ = d.run(ctx, d.probe)
	}
}

func (d *Disk) probe() error {
	if err := d.dir.Probe(); err != nil {
		return d.checkWrite(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.nextProbe = time.Now().Add(ProbeEvery)
	return nil
}

// isShortage reports whether an error comes from a lack of resources, and says nothing about the disk's health.
func isShortage(err error) bool {
	return isFull(err) || errors.Is(err, errors.KindTooManyFiles) || errors.Is(err, errors.KindNoMemory)
}

// isFull includes EDQUOT, which is how a ZFS dataset or a btrfs subvolume of limited size reports that it is full.
func isFull(err error) bool {
	return errors.Is(err, errors.KindNoSpace) || errors.Is(err, errors.KindQuota)
}
