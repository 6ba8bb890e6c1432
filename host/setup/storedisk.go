package setup

import (
	"cmp"
	"context"
	stderrors "errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"dfs/admin"
	"dfs/blockstore/newest"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/mountinfo"
	"dfs/internal/client/config"
)

// storeDiskWait bounds the sync of one block, and the reading of a status.
const storeDiskWait = 20 * time.Second

// diskErrnos are the errors of a dead disk, and of a file system that has given up on it.
var diskErrnos = []unix.Errno{unix.EIO, unix.EROFS, unix.ENXIO, unix.ENODEV, unix.EUCLEAN, unix.EBADMSG}

// StoreDisk tests the disk of a member's store without the node's help. It has at most one test in progress, so a disk
// that hangs holds only one thread.
type StoreDisk struct {
	Config   *config.Config
	result   chan *admin.Warning // of the test in progress
	deadline time.Time
}

// Fault says that the disk has failed, hangs or is not mounted. It is nil if the disk works, or cannot be tested.
func (d *StoreDisk) Fault() *admin.Warning { return d.await(testStoreDisk) }

func (d *StoreDisk) await(test func(*config.Config) *admin.Warning) *admin.Warning {
	if c := d.Config; d.result == nil {
		d.result = make(chan *admin.Warning, 1)
		d.deadline = time.Now().Add(storeDiskWait)
		go func() { d.result <- test(c) }()
	}
	select {
	case fault := <-d.result:
		d.result = nil
		return fault
	case <-time.After(max(time.Until(d.deadline), time.Second)):
		return storeFault(d.Config, fmt.Sprint("has failed: no reply for ", storeDiskWait), "")
	}
}

// testStoreDisk syncs a nameless file. A read could come from a cache, and would miss an SSD that has become read-only.
func testStoreDisk(c *config.Config) *admin.Warning {
	data := c.DataDir()
	if u := fstab.Review(fstab.SystemFile, data); u != nil && !exists(filepath.Join(data, "node.json")) {
		return storeFault(c, "has failed or is not mounted: "+u.Cause, "; but first check its cable, and run: "+u.Command)
	}
	f, err := os.OpenFile(data, os.O_WRONLY|unix.O_TMPFILE, 0o600)
	if err == nil {
		_, err = f.Write(make([]byte, 4096))
		err = cmp.Or(err, f.Sync(), f.Close())
	}
	errno, _ := stderrors.AsType[unix.Errno](err)
	// A sandbox makes mounts read-only. A file system that turns read-only after an error does not.
	mount, _ := mountinfo.At(fstab.MountPointOf(data))
	isReadOnlyByChoice := errno == unix.EROFS && mount.ReadOnly
	if isReadOnlyByChoice || !slices.Contains(diskErrnos, errno) {
		return nil
	}
	return storeFault(c, "has failed: "+errno.Error(), "")
}

func storeFault(c *config.Config, state, otherwise string) *admin.Warning {
	data, next := c.ServerValue("data"), "see dfs help recover"
	if c.IsLoneMember() {
		next = "stop the node, mount a new disk in its place, and run: " + newest.AdoptCommand(data, c.Disks()) +
			" (name each pool disk; without a pool, see dfs help recover)"
	}
	return &admin.Warning{Kind: admin.FaultDisk, Node: c.ServerValue("id"), Subject: data,
		Cause: "the disk of " + data + " " + state, Next: "if the disk is dead, " + next + otherwise}
}

// overrule makes a fault of the disk the verdict of s. The node may still reply, until it next writes.
func (d *StoreDisk) overrule(s *admin.Status) bool {
	fault := d.Fault()
	if fault != nil {
		s.Verdict, s.Cause, s.Next = admin.Down, fault.Cause, fault.Next
		s.Faults = []admin.Warning{*fault}
	}
	return fault != nil
}

// CheckLoneStore tests the store's disk if s is the status of this machine's lone member. c may be nil.
func CheckLoneStore(s *admin.Status, c *config.Config) {
	isOwn := func(n admin.Node) bool { return c.Owns([]string{n.Address}) }
	if c != nil && c.IsLoneMember() && slices.ContainsFunc(s.Nodes, isOwn) {
		if !(&StoreDisk{Config: c}).overrule(s) {
			explainOutdated(s, c)
		}
	}
}

// Status reads the status of a lone member, but does not wait for a node whose disk has failed.
func (d *StoreDisk) Status(ctx context.Context) (*admin.Status, error) {
	if current, err := config.Load(d.Config.Dir); err == nil { // dfs node adopt may have named another disk
		d.Config = current
	}
	if s := new(admin.Status); d.overrule(s) {
		return s, nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeDiskWait)
	defer cancel()
	client, err := dialAdmin(ctx, d.Config)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	s, err := client.Status(ctx)
	if err == nil {
		explainOutdated(s, d.Config)
	}
	return s, err
}
