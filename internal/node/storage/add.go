package storage

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/pool/disk"
	"dfs/internal/wire/poolpb"
)

const (
	disksMax     = 128 // of one node
	pathBytesMax = 1024
	openWait     = 10 * time.Second // for remembered disks, before the first report calls them hanging
	leaderWait   = 10 * time.Second // of Add
)

// candidate is a directory that has been opened to become one of the node's disks.
type candidate struct {
	path string
	*disk.Disk
}

// Check reports why the directories cannot be added to the node with the given data directory. It leaves them as they
// are. data is "" for a node without a store.
func Check(data string, dirs []string) error {
	var others []candidate
	for _, path := range dirs {
		c, err := openCandidate(context.Background(), disk.OS{}, filepath.Clean(path), data, others)
		if err != nil {
			return err
		}
		defer c.Close()
		others = append(others, c)
	}
	return nil
}

// openCandidate opens a directory, and checks it against the node's other disks.
func openCandidate(ctx context.Context, m disk.Machine, path, store string, others []candidate) (candidate, error) {
	c := candidate{path: path}
	switch {
	case !filepath.IsAbs(path) || len(path) > pathBytesMax || !utf8.ValidString(path) ||
		strings.ContainsFunc(path, unicode.IsControl):
		return c, errors.New(errors.KindInvalid,
			"the path of a pool disk must be absolute, printable and at most %d bytes long: %.200q", pathBytesMax, path)
	case slices.ContainsFunc(others, func(o candidate) bool { return o.path == path }):
		return c, errors.New(errors.KindExist, "%s is a disk of this node already; see: dfs disk ls", escape.ShellWord(path))
	case len(others) >= disksMax:
		return c, errors.New(errors.KindInvalid, "this node has its limit of %d disks; use another node", disksMax)
	}
	ctx, cancel := context.WithTimeout(ctx, disk.HangAfter)
	defer cancel()
	var err error
	if c.Disk, err = disk.Open(ctx, m, path, store); err != nil {
		return c, err
	}
	if err = c.conflict(others); err == nil {
		err = c.CheckUsable(ctx)
	}
	if err != nil {
		c.Close()
	}
	if errors.Is(err, errors.KindTimeout) {
		err = disk.HangError(path)
	}
	return c, err
}

func (c candidate) conflict(others []candidate) error {
	for _, o := range others {
		path, other := escape.ShellWord(c.path), escape.ShellWord(o.path)
		if id := c.Label().ID; id != 0 && id == o.Label().ID {
			return errors.New(errors.KindExist, "%s is a clone of disk %v at %s, or its original; erase neither "+
				"while the pool lacks data; to use this one, unmount the other first", path, id, other)
		}
		if c.FileSystem == o.FileSystem {
			return errors.New(errors.KindExist, "%s is on the same file system as this node's disk %s, so it adds no "+
				"space; if its own disk is not mounted, mount it; see: findmnt -T %[1]s", path, other)
		}
	}
	return nil
}

// openDrives starts the remembered drives, and then those that are new in the options.
func (s *Service) openDrives() (err error) {
	if s.memory, err = loadMemory(s.opt.Data); err != nil {
		return err
	}
	for _, r := range s.memory.records() {
		if r.ID != 0 {
			s.drives = append(s.drives, s.newDrive(r))
		}
	}
	for _, d := range s.drives { // each may look for its disk among the others
		d.start(nil)
	}
	var added []candidate
	for _, path := range s.opt.Disks {
		if path = filepath.Clean(path); s.memory.hasPath(path) {
			continue
		}
		s.awaitOpened()
		c, err := openCandidate(s.ctx, s.opt.Machine, path, s.storeDir(), append(s.openDisks(), added...))
		if errors.Is(err, errors.KindIO) {
			s.opt.Log.Error("the node starts without a pool disk", "path", path, "error", err)
			continue
		}
		if err != nil {
			for _, c := range added {
				c.Close()
			}
			return err
		}
		added = append(added, c)
	}
	s.changing <- struct{}{}
	defer func() { <-s.changing }()
	for _, c := range added {
		s.install(c, false)
	}
	return nil
}

// awaitOpened waits until each labelled drive has tried to open its disk, but at most for openWait.
func (s *Service) awaitOpened() {
	ctx, cancel := context.WithTimeout(s.ctx, openWait)
	defer cancel()
	for _, d := range s.find(func(d *drive) bool { return d.id != 0 }) {
		select {
		case <-d.tried:
		case <-ctx.Done():
		}
	}
}

// find calls match under mu.
func (s *Service) find(match func(*drive) bool) []*drive {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.drives), func(d *drive) bool { return !match(d) })
}

func (s *Service) openDisks() (open []candidate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if d.keeper != nil {
			open = append(open, candidate{d.path, d.keeper.disk})
		}
	}
	return open
}

// insert starts a drive and lists it. An open disk with a label is listed only once it runs.
func (s *Service) insert(d *drive, opened *disk.Disk) {
	labelled := opened != nil && opened.Label().ID != 0
	if d.start(opened); labelled {
		<-d.tried
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drives = append(s.drives, d)
}

func (s *Service) remove(d *drive) {
	s.mu.Lock()
	s.drives = slices.DeleteFunc(s.drives, func(other *drive) bool { return other == d })
	s.mu.Unlock()
	d.stop()
}

// install makes a drive of a candidate. It removes and returns the drive at which that disk was expected before.
func (s *Service) install(c candidate, offered bool) (added *drive, replaced []*drive) {
	label := c.Label()
	replaced = s.find(func(d *drive) bool { return d.id != 0 && d.id == label.ID })
	for _, d := range replaced {
		s.remove(d)
	}
	added = s.newDrive(record{Path: c.path, ID: label.ID, Cluster: label.Cluster})
	added.offered = offered
	s.insert(added, c.Disk)
	return added, replaced
}

// format labels a new disk, as soon as the cluster's id is known.
func (s *Service) format(ctx context.Context, d *disk.Disk) error {
	cluster, err := s.opt.Cluster.ID(ctx)
	if err == nil {
		err = d.CheckUsable(ctx)
	}
	if err != nil {
		return err
	}
	return d.Format(ctx, cluster)
}

// Add implements poolpb.DisksServer.
func (s *Service) Add(ctx context.Context, req *poolpb.AddDiskRequest) (*poolpb.AddDiskResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	path := filepath.Clean(req.Path)
	if len(s.find(func(d *drive) bool { return d.path == path })) > 0 {
		_ = s.reporter.catchUp(ctx, reportTimeout) // that disk may have been forgotten just now; offer reports an error
	}
	select {
	case s.changing <- struct{}{}:
		defer func() { <-s.changing }()
	case <-ctx.Done():
	}
	if err := cmp.Or(s.ctx.Err(), ctx.Err()); err != nil {
		return nil, err
	}
	c, err := s.reopen(ctx, path)
	if err != nil {
		return nil, err
	}
	ctx, cancelWait := context.WithTimeout(ctx, leaderWait)
	defer cancelWait()
	known := c.Label().ID != 0
	if !known {
		if err := s.format(ctx, c.Disk); err != nil {
			c.Close()
			return nil, err
		}
	}
	if err := s.offer(ctx, c); err != nil {
		return nil, err
	}
	return &poolpb.AddDiskResponse{Id: uint64(c.Label().ID), Node: s.opt.Node, Path: c.path,
		FreeBytes: c.Status().FreeBytes, SharesStore: c.SharesStore, Known: known}, nil
}

// reopen opens a candidate at a path where a drive may be out of use. Such a drive releases the directory meanwhile.
func (s *Service) reopen(ctx context.Context, path string) (c candidate, err error) {
	var hangs bool
	unusable := s.find(func(d *drive) bool {
		health, _ := d.health()
		hangs = hangs || d.path == path && d.id != 0 && health == poolpb.Health_HEALTH_HANGING
		return d.path == path && (health != poolpb.Health_HEALTH_OK || d.refusal != "")
	})
	if hangs {
		return c, disk.HangError(path)
	}
	for _, d := range unusable {
		d.stop()
	}
	c, err = openCandidate(ctx, s.opt.Machine, path, s.storeDir(), s.openDisks())
	i := slices.IndexFunc(unusable, func(d *drive) bool { return s.memory.hasDisk(d.id) })
	if err == nil && i >= 0 && c.mayBeBareMountPoint() {
		c.Close()
		err = unusable[i].missing(0)
	}
	for _, d := range unusable {
		switch {
		case err == nil && d.id != 0 && d.id == c.Label().ID: // offer replaces the drive
		case err == nil && !s.memory.hasDisk(d.id):
			s.remove(d)
		default:
			d.start(nil)
		}
	}
	return c, err
}

// mayBeBareMountPoint tells the directory that an unmounted disk leaves from a new disk in its place.
func (c candidate) mayBeBareMountPoint() bool {
	return c.Label().ID == 0 && (!c.MountPoint || c.SharesStore)
}

// offer runs a disk, and waits until the leader has accepted it. Otherwise it restores the list of drives.
func (s *Service) offer(ctx context.Context, c candidate) error {
	d, replaced := s.install(c, true)
	var refusal string
	err := s.reporter.await(ctx, func() bool {
		refusal = d.refusal
		return refusal != "" || d.keeper != nil && d.keeper.isListed()
	})
	s.mu.Lock()
	d.offered = false
	s.mu.Unlock()
	switch path := escape.ShellWord(c.path); {
	case err != nil:
		err = errors.New(errors.KindUnavailable, "%s was not added: %w; see dfs status, and then run: dfs disk add %[1]s",
			path, err)
	case refusal != "":
		err = errors.New(errors.KindInvalid, "%s cannot be used as a pool disk: %s", path, refusal)
	default:
		return nil
	}
	s.remove(d)
	for _, old := range replaced {
		s.insert(old, nil)
	}
	return err
}
