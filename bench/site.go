package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"dfs/bench/lab"
	"dfs/tests/harness"
)

const siteDesks = 3

// site is a cluster on boxes with their own links and disks, and the desktops that mount it.
type site struct {
	ctx      context.Context
	c        config
	dir      string
	lab      *lab.Lab
	software software
	boxes    []*box
	desks    []*box

	mountPeakBytes uint64 // of the mounts that have ended
	layout         string // names the profiles
}

// box is a host of a site. A desktop has no disks.
type box struct {
	*lab.Host
	name      string
	disks     []*lab.Disk
	ssd       *lab.Disk // if set, it has the store
	mnt       string
	processes []*exec.Cmd

	link       *harness.Host // nil without config.network
	mountFlags []string
	isGuest    bool // it runs on the host of another box
}

// software is the file system that a site runs.
type software interface {
	startServers(s *site) error
	// mount returns once the desktop's mount works.
	mount(s *site, desk *box) error
	// settle waits for the background work that earlier writes have caused.
	settle(s *site) error
}

// startSite starts a box for each list of disk sizes. Without limits, the links have none either.
// stop must follow, also after an error.
func startSite(ctx context.Context, c config, sw software, sizes [][]int64, limits lab.Limits) (s *site, err error) {
	s = &site{ctx: ctx, c: c, dir: filepath.Join(c.dir, "site"), software: sw}
	if s.lab, err = lab.Open(); err != nil {
		return s, err
	}
	s.lab.FileSystem = c.fileSystem
	s.lab.Congestion = c.congestion
	for i, disks := range sizes {
		b := &box{name: fmt.Sprint("box", i)}
		s.boxes = append(s.boxes, b)
		for j, size := range disks {
			disk, err := s.lab.AddDisk(s.path(b, fmt.Sprint("disk", j)), size, limits)
			if err != nil {
				return s, err
			}
			b.disks = append(b.disks, disk)
		}
	}
	for i := range siteDesks {
		s.desks = append(s.desks, &box{name: fmt.Sprint("desk", i)})
	}
	for _, b := range s.hosts() {
		b.mnt = s.path(b, "mnt")
		err = s.connect(b)
		if err == nil && limits != (lab.Limits{}) {
			err = b.Throttle()
		}
		if err = cmp.Or(err, os.MkdirAll(b.mnt, 0o755)); err != nil {
			return s, err
		}
	}
	if err := sw.startServers(s); err != nil {
		return s, err
	}
	return s, s.cool()
}

// connect gives a box its host.
func (s *site) connect(b *box) (err error) {
	if s.c.network == nil {
		b.Host, err = s.lab.AddHost()
	} else if b.link, err = s.c.network.AddHost(b.name); err == nil {
		b.Host = s.lab.AdoptHost(b.link.Address, b.link.Namespace())
	}
	return err
}

func (s *site) hosts() []*box { return append(s.desks[:len(s.desks):len(s.desks)], s.boxes...) }

func (s *site) path(b *box, name string) string { return filepath.Join(s.dir, b.name, name) }

func (s *site) logPath(b *box) string {
	return filepath.Join(cmp.Or(s.c.profiles, s.dir), b.name+".log")
}

// spawn starts a process that lives until the box is killed. Its output goes beside the profiles, if there are any.
func (s *site) spawn(b *box, args ...string) error {
	log, err := os.OpenFile(s.logPath(b), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	cmd := b.Command(args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err = startLastingChild(cmd); err == nil {
		b.processes = append(b.processes, cmd)
	}
	return cmp.Or(err, log.Close())
}

// cool gives each desktop a new mount, and empties the disks' page caches.
func (s *site) cool() error {
	if err := s.software.settle(s); err != nil {
		return err
	}
	for _, desk := range s.desks {
		s.mountPeakBytes = max(s.mountPeakBytes, desk.peakBytes())
	}
	s.unmount()
	if err := inParallel(len(s.desks), func(i int) error { return s.software.mount(s, s.desks[i]) }); err != nil {
		return err
	}
	return inParallel(len(s.boxes), func(i int) (err error) {
		for _, disk := range s.boxes[i].disks {
			err = cmp.Or(err, disk.Evict())
		}
		return err
	})
}

func (s *site) unmount() {
	var desks sync.WaitGroup
	for _, desk := range s.desks {
		desks.Go(func() { desk.end(syscall.SIGTERM) })
	}
	desks.Wait()
}

func (s *site) stop() error {
	s.unmount()
	for _, b := range s.boxes {
		b.end(syscall.SIGKILL)
	}
	return cmp.Or(s.lab.Close(), os.RemoveAll(s.dir))
}

// sum adds up a counter of all boxes.
func (s *site) sum(counter func(*box) (int64, error)) (total int64, _ error) {
	for _, b := range s.boxes {
		n, err := counter(b)
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

// end signals the box's processes, waits for them and detaches its mount.
func (b *box) end(signal syscall.Signal) {
	for _, cmd := range b.processes {
		_ = cmd.Process.Signal(signal) // it may have ended by itself
		_ = cmd.Wait()
	}
	b.processes = nil
	_ = syscall.Unmount(b.mnt, syscall.MNT_DETACH)
}

func (b *box) awaitListener(port int) error {
	return await(func() error {
		_, err := b.Output("sh", "-c", fmt.Sprintf("ss -Hltn sport = %d | grep -q .", port))
		return err
	})
}

// cutPower ends the box without a packet that tells the others.
func (b *box) cutPower() error {
	defer b.end(syscall.SIGKILL)
	return b.Unplug()
}

// peakBytes returns the greatest resident size that a running process of the box has had.
func (b *box) peakBytes() (peak uint64) {
	for _, cmd := range b.processes {
		if p, err := procfs.NewProc(cmd.Process.Pid); err == nil {
			status, _ := p.NewStatus() // zero if the process has just ended
			peak = max(peak, status.VmHWM)
		}
	}
	return peak
}

func inParallel(n int, f func(i int) error) error {
	var group errgroup.Group
	for i := range n {
		group.Go(func() error { return f(i) })
	}
	return group.Wait()
}
