package storage

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"dfs/internal/base/chans"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/retry"
	"dfs/internal/pool/disk"
	"dfs/internal/pool/slot"
	"dfs/internal/wire/poolpb"
)

const (
	pollEvery   = time.Second
	reopenEvery = 2 * time.Second
)

// drive is a path at which the node expects a disk. Its goroutine opens the disk, and watches it.
type drive struct {
	service *Service
	path    string
	stop    func()        // ends the goroutine and closes the disk; needs Service.changing
	tried   chan struct{} // closed after the first attempt to open the disk

	pulledBytes, repairedSlots atomic.Uint64

	// Service.mu guards the rest.
	id          slot.DiskID // 0 until a new disk has its label
	cluster     string
	keeper      *keeper // nil unless the disk is open
	problem     error   // why it is not
	refusal     string  // from the leader's last reply
	busyPercent uint32
}

func (s *Service) newDrive(r record) *drive {
	return &drive{service: s, path: r.Path, id: r.ID, cluster: r.Cluster, tried: make(chan struct{})}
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

// use runs the disk until it disappears or ctx ends.
func (d *drive) use(ctx context.Context, opened *disk.Disk) (err error) {
	s := d.service
	if opened == nil {
		if opened, err = disk.Open(ctx, s.opt.Machine, d.path, s.storeDir()); err != nil {
			return err
		}
	}
	defer opened.Close()
	if d.id == 0 && opened.Label().ID == 0 {
		if err := s.format(ctx, opened); err != nil {
			return err
		}
	}
	label := opened.Label()
	if d.id != 0 && label.ID != d.id {
		return d.missing(label.ID)
	}
	k := newKeeper(d, opened)
	s.mu.Lock()
	d.id, d.cluster, d.keeper, d.problem = label.ID, label.Cluster, k, nil
	s.mu.Unlock()
	s.opt.Log.Info("opened a pool disk", "disk", label.ID, "path", d.path)
	d.markTried()
	s.reporter.notify()

	work, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { k.runChecks(work) })
	wg.Go(func() { k.runPulls(work) })
	wg.Go(func() { k.runScrubs(work) })
	d.watch(ctx, opened)
	s.mu.Lock()
	d.keeper, d.problem = nil, d.missing(0)
	s.mu.Unlock()
	cancel()
	wg.Wait()
	return errors.New(errors.KindNotExist, "the disk has disappeared: %w", d.missing(0))
}

// watch returns when the disk is no longer at its path, or ctx ends.
func (d *drive) watch(ctx context.Context, opened *disk.Disk) {
	last, at, log := disk.Status{}, time.Now(), d.service.opt.Log.With("disk", d.id, "path", d.path)
	for retry.Sleep(ctx, pollEvery) == nil && !errors.Is(opened.Poll(ctx), errors.KindNotExist) {
		now := opened.Status()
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
}

// missing returns the error for a path that has the disk found, or no disk, instead of the remembered one.
func (d *drive) missing(found slot.DiskID) error {
	path := escape.ShellWord(d.path)
	if found != 0 {
		return errors.New(errors.KindNotExist,
			"%s holds disk %v instead of disk %v; mount the right disk, or run: dfs disk add %[1]s", path, found, d.id)
	}
	return errors.New(errors.KindNotExist,
		"disk %v is not mounted at %s; mount it, or if it is gone for good, run: dfs disk forget %[1]v", d.id, path)
}

func (d *drive) setProblem(err error) {
	s := d.service
	s.mu.Lock()
	news := d.problem == nil || d.problem.Error() != err.Error()
	d.problem = err
	s.mu.Unlock()
	if news {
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
		BusyPercent: d.busyPercent, PulledBytes: d.pulledBytes.Load(), RepairedSlots: d.repairedSlots.Load()}
	if err != nil {
		r.Problem = escape.Text(err.Error())
	}
	if k := d.keeper; k != nil {
		status := k.disk.Status()
		r.UsedBytes, r.FreeBytes = status.UsedBytes, status.FreeBytes
		r.SharesStore, r.FileSystem = k.disk.SharesStore, k.disk.FileSystem
		r.ScrubbedUnix = max(0, status.Scrub.Finished.Unix())
		if r.Problem == "" {
			r.Backlog = k.backlog()
		}
	}
	return r
}
