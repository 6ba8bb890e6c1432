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

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/slot"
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
// are, so it cannot look into a locked disk. data is "" for a node without a store.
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
	if err = c.conflict(others); err == nil && !c.IsLocked() {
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

// openDisks includes the locked disks.
func (s *Service) openDisks() (open []candidate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if d.keeper != nil {
			open = append(open, candidate{d.path, d.keeper.disk})
		} else if locked := d.lockedDisk(); locked != nil {
			open = append(open, candidate{d.path, locked})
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

// format labels a new disk, as soon as the cluster's id is known. In an encrypted cluster, it encrypts the disk.
func (s *Service) format(ctx context.Context, c candidate, mayAdmit bool) error {
	cluster, err := s.opt.Cluster.ID(ctx)
	if err != nil {
		return err
	}
	recovery, err := s.recoveryFor(ctx, c, mayAdmit)
	if err == nil {
		err = c.CheckUsable(ctx)
	}
	if err == nil && recovery == "" && mayAdmit {
		err = c.Admit(ctx)
	}
	switch {
	case err != nil:
		return err
	case recovery == "":
		return c.Format(ctx, cluster)
	}
	return c.Encrypt(ctx, disk.NewVault{Cluster: cluster, Recovery: recovery, Files: s.opt.VaultFiles,
		StoreKey: func(id slot.DiskID, key fscrypt.Key) error { return s.storeKey(ctx, id, key) }})
}

// Add implements poolpb.DisksServer.
func (s *Service) Add(ctx context.Context, req *poolpb.AddDiskRequest) (*poolpb.AddDiskResponse, error) {
	return s.add(ctx, filepath.Clean(req.Path), false)
}

// AddOrAdmit implements poolpb.DisksServer. It also admits a plain disk that is in use.
func (s *Service) AddOrAdmit(ctx context.Context, req *poolpb.AddDiskRequest) (*poolpb.AddDiskResponse, error) {
	path := filepath.Clean(req.Path)
	inUse := s.workingDisk(path)
	if inUse.Disk == nil || inUse.Protection().State != vault.Plain {
		return s.add(ctx, path, true)
	}
	if err := inUse.Admit(ctx); err != nil {
		return nil, err
	}
	if err := s.reporter.catchUp(ctx, leaderWait); err != nil {
		return nil, err
	}
	return s.describe(inUse, true), nil
}

// workingDisk returns a candidate without a Disk, unless the pool uses a disk at path.
func (s *Service) workingDisk(path string) candidate {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.drives {
		if health, _ := d.health(); d.path == path && health == poolpb.Health_HEALTH_OK && d.refusal == "" {
			return candidate{path, d.keeper.disk}
		}
	}
	return candidate{}
}

func (s *Service) add(ctx context.Context, path string, mayAdmit bool) (*poolpb.AddDiskResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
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
	c, err := s.reopen(ctx, path, mayAdmit)
	if err != nil {
		return nil, err
	}
	ctx, cancelWait := context.WithTimeout(ctx, leaderWait)
	defer cancelWait()
	known := c.Label().ID != 0
	if !known {
		if err = s.checkOwnDrive(ctx, c); err == nil {
			err = s.format(ctx, c, mayAdmit)
		}
		if err != nil {
			c.Close()
			return nil, err
		}
	}
	if err := s.offer(ctx, c); err != nil {
		return nil, err
	}
	return s.describe(c, known), nil
}

// describe follows the leader's acceptance of a disk.
func (s *Service) describe(c candidate, known bool) *poolpb.AddDiskResponse {
	out := &poolpb.AddDiskResponse{Id: uint64(c.Label().ID), Node: s.opt.Node, Path: c.path,
		FreeBytes: c.Status().FreeBytes, SharesStore: c.SharesStore, Known: known}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reporter.leader.recovery.public != "" {
		out.Encryption = string(encryptionOf(c.Protection()))
	}
	return out
}

// openToAdd is openCandidate, but unlocks the disk. With mayAdmit, it admits a plain disk that has a label.
func (s *Service) openToAdd(ctx context.Context, path string, mayAdmit bool) (candidate, error) {
	isStoppedDrive := func(c candidate) bool { return c.path == path && c.IsLocked() }
	others := slices.DeleteFunc(s.openDisks(), isStoppedDrive)
	c, err := openCandidate(ctx, s.opt.Machine, path, s.storeDir(), others)
	if err == nil && c.IsLocked() {
		c.Close()
		if err := s.unlock(ctx, path, c.Protection().KeyID); err != nil {
			return c, err
		}
		c, err = openCandidate(ctx, s.opt.Machine, path, s.storeDir(), others)
	}
	if err == nil && mayAdmit && c.Label().ID != 0 && c.Protection().State == vault.Plain {
		if err = c.Admit(ctx); err != nil {
			c.Close()
		}
	}
	return c, err
}

// reopen opens a candidate at a path where a drive may be out of use. Such a drive releases the directory meanwhile.
func (s *Service) reopen(ctx context.Context, path string, mayAdmit bool) (c candidate, err error) {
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
	c, err = s.openToAdd(ctx, path, mayAdmit)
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
		err = refusalError(c.path, refusal)
	default:
		return nil
	}
	s.remove(d)
	for _, old := range replaced {
		s.insert(old, nil)
	}
	return err
}

func refusalError(path, reason string) error {
	return errors.New(errors.KindInvalid, "%s cannot be used as a pool disk: %s", escape.ShellWord(path), reason)
}
