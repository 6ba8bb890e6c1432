package storage

import (
	"cmp"
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
)

const (
	pollEvery   = time.Second
	reopenEvery = 2 * time.Second
	unlockPause = 10 * time.Millisecond // at least, between two attempts to unlock a disk
)

// drive is a path at which the node expects a disk. Its goroutine opens the disk, and watches it.
type drive struct {
	service *Service
	path    string
	stop    func()        // ends the goroutine and closes the disk; needs Service.changing
	tried   chan struct{} // closed after the first attempt to open the disk

	pulledBytes, repairedSlots atomic.Uint64

	logged string // the last problem that the goroutine has logged

	// Service.mu guards the rest.
	identity
	keeper      *keeper // nil unless the disk is open
	problem     error   // why it is not
	offered     bool    // an Add waits for the leader's verdict
	busyPercent uint32
}

func (s *Service) newDrive(r record) *drive {
	return &drive{service: s, path: r.Path, tried: make(chan struct{}),
		id: r.ID, cluster: r.Cluster, hardware: r.Hardware}
}

func (d *drive) markTried() {
	if !chans.Closed(d.tried) {
		close(d.tried)
	}
}

// start starts the goroutine. opened is the disk, if the caller has opened it.
func (d *drive) start(opened *disk.Disk) {
	ctx, cancel := context.WithCancel(d.service.ctx)
	done := make(chan struct{})
	d.stop = func() { cancel(); <-done }
	d.service.wg.Go(func() {
		defer close(done)
		for ; ; opened = nil {
			err := d.use(ctx, opened)
			if ctx.Err() == nil {
				d.setProblem(err)
			}
			d.markTried()
			if retry.Sleep(ctx, reopenEvery) != nil {
				return
			}
		}
	})
}

// open returns the drive's disk once that is not locked. opened is the disk, if the caller has opened it.
func (d *drive) open(ctx context.Context, opened *disk.Disk) (_ *disk.Disk, err error) {
	s := d.service
	for backoff := (retry.Backoff{Min: unlockPause, Max: reopenEvery}); ; opened = nil {
		if opened == nil {
			if err := d.checkVacant(d.path); err != nil {
				return nil, err
			}
			opened, err = disk.Open(ctx, s.opt.Machine, d.path, s.storeDir())
			if errors.Is(err, errors.KindBusy) { // a visible name leads to the hidden directory of a replacement too
				err = cmp.Or(d.checkVacant(subdir.Pool.Places(filepath.Dir(d.path))...), err)
			}
			if err != nil {
				return nil, err
			}
		}
		if !opened.IsLocked() {
			return opened, nil
		}
		err := d.identify(ctx, opened, nil)
		opened.Close() // the operator may unmount a disk that waits for its key
		if err != nil {
			return nil, err
		}
		d.markTried()
		err = s.unlock(ctx, d.path, opened.Protection().KeyID)
		// Without a leader, the call itself has waited. A longer pause would delay the first reads after a power cut.
		isLeaderless := errors.Is(err, errors.KindUnavailable) || errors.Is(err, errors.KindTimeout)
		if err == nil || isLeaderless {
			backoff.Reset()
		} else if ctx.Err() == nil {
			d.setProblem(lockedError{error: err, disk: opened})
		}
		if err := backoff.Wait(ctx); err != nil {
			return nil, err
		}
	}
}

// use runs the disk until it disappears or ctx ends.
func (d *drive) use(ctx context.Context, opened *disk.Disk) (err error) {
	s := d.service
	if opened, err = d.open(ctx, opened); err != nil {
		return err
	}
	defer opened.Close()
	opened.Join(s.opt.Owner)
	s.mu.Lock()
	isNew := d.id == 0
	s.mu.Unlock()
	if isNew && opened.Label().ID == 0 {
		if err := s.format(ctx, candidate{d.path, opened}, false); err != nil {
			return err
		}
	}
	frontier, err := opened.Frontier(ctx)
	if err != nil {
		return err
	}
	k := newKeeper(d, opened, frontier)
	if err := d.identify(ctx, opened, k); err != nil {
		return err
	}
	d.logged = ""
	s.opt.Log.Info("opened a pool disk", "disk", k.id, "path", d.path)
	d.markTried()
	s.reporter.notify()

	work, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { k.runChecks(work) })
	wg.Go(func() { k.runErasures(work) })
	wg.Go(func() { k.runPulls(work) })
	wg.Go(func() { k.runScrubs(work) })
	wg.Go(func() { k.runSpeedTests(work) })
	wg.Go(func() { k.runKeyUpkeep(work) })
	err = d.watch(ctx, k)
	s.mu.Lock()
	if err == nil || errors.Is(err, errors.KindNotExist) {
		err = d.missing(0)
	}
	d.keeper, d.problem = nil, err
	d.protection = opened.Protection()
	s.mu.Unlock()
	cancel()
	wg.Wait()
	return err
}

// watch returns the error of disk.Disk.Poll, or nil when ctx ends.
func (d *drive) watch(ctx context.Context, k *keeper) error {
	last, at, log := disk.Status{}, time.Now(), d.service.opt.Log.With("disk", k.id, "path", d.path)
	for retry.Sleep(ctx, pollEvery) == nil {
		if err := k.disk.Poll(ctx); err != nil {
			return err
		}
		chans.Wake(k.wakeErasures) // time has passed, and the free space may have changed
		if k.isListed() {
			k.disk.Probe(ctx)
		}
		if k.disk.Room().FreeBytes >= disk.ImageBytes {
			k.resumePulls()
		}
		now := k.disk.Status()
		switch {
		case now.Failure != nil && last.Failure == nil:
			log.Error("a pool disk has failed and takes no more writes", "error", now.Failure)
		case now.Hanging && !last.Hanging:
			log.Error("a pool disk hangs and is out of use")
		case last.Hanging && !now.Hanging:
			log.Info("a pool disk replies again")
		}
		d.service.mu.Lock()
		d.busyPercent = (d.busyPercent + uint32(min(100, 100*(now.Busy-last.Busy)/time.Since(at)))) / 2
		d.service.mu.Unlock()
		last, at = now, time.Now()
	}
	return nil
}

func (d *drive) setProblem(err error) {
	s := d.service
	s.mu.Lock()
	// A locked disk is closed between attempts, so a command may hold its directory for a moment. That is no failure.
	if isInspected := d.lockedDisk() != nil && errors.Is(err, errors.KindBusy); isInspected {
		err = d.problem
	}
	d.problem = err
	s.mu.Unlock()
	if d.logged != err.Error() {
		d.logged = err.Error()
		s.opt.Log.Error("a pool disk is out of use", "path", d.path, "error", err)
		s.reporter.notify()
	}
}

// health needs Service.mu.
func (d *drive) health() (poolpb.Health, error) {
	var status disk.Status
	if d.keeper != nil {
		status = d.keeper.disk.Status()
	}
	switch err := cmp.Or(d.problem, status.Failure); {
	case d.lockedDisk() != nil:
		return poolpb.Health_HEALTH_LOCKED, err
	case errors.Is(err, errors.KindNotExist), errors.Is(err, errors.KindNoDevice):
		return poolpb.Health_HEALTH_MISSING, err
	case err != nil:
		return poolpb.Health_HEALTH_FAILED, err
	case d.keeper == nil || status.Hanging:
		return poolpb.Health_HEALTH_HANGING, disk.HangError(d.path)
	}
	return poolpb.Health_HEALTH_OK, nil
}

// report needs Service.mu.
func (d *drive) report() *poolpb.DiskReport {
	health, err := d.health()
	r := &poolpb.DiskReport{Id: uint64(d.id), Path: d.path, Cluster: d.cluster, Health: health, Problem: d.refusal,
		BusyPercent: d.busyPercent, PulledBytes: d.pulledBytes.Load(), RepairedSlots: d.repairedSlots.Load(),
		Model: d.hardware.Model, Serial: d.hardware.Serial, Unattended: !d.offered,
		Remembered: d.service.memory.hasDisk(d.id)}
	protection := d.protection
	if d.keeper != nil {
		protection = d.keeper.disk.Protection()
	}
	r.Encryption, r.Recovery = string(encryptionOf(protection)), protection.Recovery
	r.RecoveryDate = protection.RecoveryDate
	if err != nil {
		r.Problem = escape.Text(err.Error())
	}
	if k := d.keeper; k != nil {
		r.SharesStore, r.FileSystem = k.disk.SharesStore, k.disk.FileSystem
		if k.disk.Divided() {
			r.FileSystem = "" // or the leader would divide the room again
		}
		r.Drives = k.driveNames
		r.Frontier = k.reportedFrontier()
		if !k.disk.SharesStore {
			r.OtherBytes = k.disk.OtherBytes()
		}
		r.ScrubbedUnix = max(0, k.disk.Status().Scrub.Finished.Unix())
		speed := k.currentSpeed()
		r.Speed, r.WriteBytesPerSecond = speed.state, speed.bytesPerSecond
		if r.Problem == "" {
			r.Backlog = k.backlog()
		}
		erasable, problem := k.erasable()
		r.EraseProblem = escape.Text(problem)
		room := k.disk.Room() // after the backlog: without one, the leader expects no more space to be freed
		// A disk that offers nothing may lack more than it can erase; see space.PoolDiskRoom.
		if room.FreeBytes > 0 {
			r.ErasableBytes = min(erasable, room.UsedBytes)
		}
		r.UsedBytes, r.FreeBytes = room.UsedBytes-r.ErasableBytes, room.FreeBytes+r.ErasableBytes
		r.Shortage = escape.Text(room.Shortage)
	}
	return r
}
