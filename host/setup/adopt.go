package setup

import (
	"cmp"
	"context"
	"net"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"dfs/blockstore/cutplan"
	"dfs/blockstore/raftstore"
	"dfs/host/systemd"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/subdir"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/client/enrol"
	"dfs/internal/net/transport"
	"dfs/node/storage"
	"dfs/pool/disk"
)

// Adoption is the result of Adopt.
type Adoption struct {
	*Node
	Disks []storage.Location
	// NewerDisk is the path of a disk with data that the store does not know, or "".
	NewerDisk string
	// IsOutdated says that the standby had stopped, or has lost entries.
	IsOutdated bool
	// Aside is the directory that has the store which the standby has replaced, or "".
	Aside string
	// Standby is the path of the standby that was copied, or "" if the store was there.
	Standby string
	// Skipped names the disks and standbys that could not be read. They may have been newer than Standby.
	Skipped []error
	// Flaw says why the standby did not open in place, or is nil. Cut says what its copy has kept, then.
	Flaw error
	Cut  cutplan.Summary
	// IsRecovered says that the pool will free nothing until it has passed fsck.
	IsRecovered bool
	Written     time.Time // of the newest log entry, if that is known

	// The other fields are empty if the Node is Resumed.

	// LostKeys are those of the other machines and of shares. They were valid under the lost CA.
	LostKeys []roster.Entry

	couldKeepStore bool // the store opens, so AcceptOldStore would keep it
}

// AdoptOptions are the arguments of Adopt.
type AdoptOptions struct {
	NodeOptions
	// AcceptOldStore goes on although the pool disks are newer than the store.
	AcceptOldStore bool
	// AskForKey returns the passphrase or the recovery key, for the disks. Adopt calls it at most once.
	AskForKey func() (string, error)
	// Copying hears that the copy of a standby begins.
	Copying func(standby string, bytes uint64)
}

// Adopt gives a new configuration, with a new CA, to the store of a cluster's only voter, and starts the service. It takes
// opt.Disks as further places of the store's pool disks, and formats none. It calls unlock if the store is locked.
//
// If opt.Data has no store, or one that is older than a standby, Adopt first copies the newest standby there.
//
// If the configuration is in place, Adopt keeps it, looks for the disks again, and restarts the service.
func Adopt(ctx context.Context, opt AdoptOptions, unlock func(vault.Dir) error) (*Adoption, error) {
	s, err := openStaging(opt.ConfigDir)
	if err != nil {
		return nil, err
	}
	defer s.close()
	current, err := s.current()
	if err != nil {
		return nil, err
	}
	var dirs []string
	for _, dir := range opt.Disks {
		dirs = append(dirs, disk.Within(dir))
	}
	opt.Disks = nil // the store has the list, not the settings
	if opt.Data, err = dataToAdopt(opt.NodeOptions, current); err != nil {
		return nil, err
	}
	a := new(Adoption)
	store, old, err := a.takeNewest(ctx, opt, dirs, current, unlock)
	if err != nil {
		return nil, err
	}
	if current != nil {
		a.Node = nodeOf(current)
		a.Resumed = true
	} else if old != nil {
		err = a.configure(ctx, s, opt.NodeOptions, old)
	} else if old, err = inspectLoneStore(opt.Data, store); err == nil {
		err = a.configure(ctx, s, opt.NodeOptions, old)
	}
	if err == nil {
		err = a.takeDisks(ctx, store)
	}
	if err := cmp.Or(err, ReturnToOwner(store)); err != nil {
		return nil, err
	}
	return a, a.handOver(ctx, opt.NoStart)
}

// dataToAdopt returns the absolute path of the data directory. current may be nil.
func dataToAdopt(opt NodeOptions, current *config.Config) (string, error) {
	if current == nil {
		return filepath.Abs(subdir.Store.Follow(cmp.Or(opt.Data, defaultDataDir(opt.ConfigDir))))
	}
	node := nodeOf(current)
	if current.IsNode() && node.matches(opt) {
		return node.Data, nil
	}
	next := advice.MoveAside(current.Dir)
	if node.Service {
		next = "systemctl stop dfs && " + next
	}
	return "", errors.New(errors.KindExist, "%s already holds a configuration with other settings, and nothing was changed; "+
		"if you no longer need it or its node, repeat this command after: %s", current.Dir, next)
}

// takeNewest returns the directory that has the files of the newest copy of the store. old is nil unless that was a standby.
func (a *Adoption) takeNewest(ctx context.Context, opt AdoptOptions, dirs []string, current *config.Config,
	unlock func(vault.Dir) error) (store string, old *loneStore, err error) {
	if lacksStore(opt.Data) {
		return a.takeStandby(ctx, opt, dirs, current)
	}
	if store, err = openStore(opt.Data, unlock); err != nil {
		return "", nil, err
	}
	a.Disks, err = storage.Locate(store, dirs)
	if err := cmp.Or(err, checkDiskPaths(a.Disks, opt.ConfigDir)); err != nil {
		return "", nil, errors.New(errors.KindOf(err), "nothing was changed: %w", err)
	}
	var stopped string
	if current != nil && nodeOf(current).Service { // a running node's store and standby cannot be read
		if err := systemd.StopNode(ctx); err != nil {
			return "", nil, err
		}
		stopped = "\nThe node is stopped."
	}
	takesStandby, err := a.checkAge(ctx, opt, store)
	if err = cmp.Or(ReturnToOwner(store), err); err == nil && takesStandby {
		store, old, err = a.takeStandby(ctx, opt, dirs, current)
	}
	if err == nil {
		return store, old, nil
	}
	return "", nil, errors.New(errors.KindOf(err), "%w%s%s", err, a.flagCaveat(err, opt.Data), stopped)
}

// flagCaveat corrects the refusal of a standby, whose advice is meant for a box without a store.
func (a *Adoption) flagCaveat(refusal error, data string) string {
	if !a.couldKeepStore || !strings.Contains(refusal.Error(), "--accept-old-store") {
		return ""
	}
	return "\n  That flag keeps the store, which is older still. To take the standby, first move the store aside:\n    " +
		advice.MoveContentsAside(data)
}

func checkDiskPaths(disks []storage.Location, configDir string) (err error) {
	if isService(configDir) {
		for _, d := range disks {
			err = cmp.Or(err, systemd.CheckDiskPath(d.Path))
		}
	}
	return err
}

// configure writes the configuration. The node's first term as leader puts the new roster into the store.
func (a *Adoption) configure(ctx context.Context, s *staging, opt NodeOptions, old *loneStore) error {
	opt.ID = string(old.Node)
	keepAddress(&opt, old.Address)
	p, err := makePlan(ctx, opt, s.Dir, nil)
	if err != nil {
		return err
	}
	if old.LogKind != string(raftstore.LogSeg) {
		p.extra = append(p.extra, config.Setting{Key: "raft-log", Value: old.LogKind})
	}
	if err := p.prepare(s.Dir); err != nil {
		return err
	}
	if err := s.refound(p.id, old.roster.Encryption); err != nil {
		return err
	}
	s.Cluster, s.Server = []string{p.advertise}, p.settings()
	a.Node = nodeOf(&s.Config)
	a.Written = old.Written
	for _, e := range old.roster.Entries {
		if e.Node != p.id {
			a.LostKeys = append(a.LostKeys, e)
		}
	}
	return s.commit()
}

// keepAddress chooses the node's old address if that still leads to this machine, and else its old port.
func keepAddress(opt *NodeOptions, old string) {
	if opt.Listen != "" || opt.Advertise != "" {
		return
	}
	host, port := parse.HostPort(old)
	l, err := transport.Listen(net.JoinHostPort(host, "0"))
	if err != nil {
		opt.Listen = ":" + port
		return
	}
	_ = l.Close() // it has accepted nothing
	opt.Advertise = old
}

// refound stages a new CA. The settings of encryption stay, so no wrap changes. They may be nil.
func (s *staging) refound(id string, encryption *roster.Encryption) error {
	if err := s.makeKeysDir(true); err != nil {
		return err
	}
	if _, err := enrol.Found(map[string]string{id: s.keysDir()}, nil); err != nil {
		return err
	}
	r, err := roster.Load(s.keysDir())
	if err != nil {
		return err
	}
	r.Encryption = encryption
	return r.Save(s.keysDir())
}

// takeDisks records where the disks are, and gives them to the service, whose user may have a new id.
func (a *Adoption) takeDisks(ctx context.Context, store string) error {
	if a.Service {
		if err := systemd.StopNode(ctx); err != nil {
			return err
		}
	}
	if err := checkStopped(store, a.ID); err != nil {
		return err
	}
	if err := storage.Relocate(store, a.Disks); err != nil || !a.Service {
		return err
	}
	expected := a.Config.Disks() // restored settings may name a path that its disk has left
	for _, d := range a.Disks {
		if !d.Found || isReadOnly(d.Path) {
			expected = append(expected, d.Path)
		} else if _, err := systemd.AdoptDisk(ctx, d.Path, fstab.MountPointOf(d.Path)); err != nil {
			return errors.New(errors.KindOf(err), "%w; the node is stopped: repair or unmount %s, and repeat this command",
				err, escape.ShellWord(d.Path))
		}
	}
	for _, dir := range expected {
		if err := systemd.ExpectDisk(ctx, dir); err != nil {
			return err
		}
	}
	return nil
}

// isReadOnly reports whether a directory is on a read-only mount, as after an error of its disk.
func isReadOnly(dir string) bool { return unix.Access(dir, unix.W_OK) == unix.EROFS }
