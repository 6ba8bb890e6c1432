package setup

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"dfs/blockstore/standbydir"
	"dfs/host/systemd"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/advice"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/durable"
	"dfs/internal/base/hostfile/fstab"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
	"dfs/internal/space/diskspace"
	"dfs/node"
	"dfs/node/storage"
	"dfs/pool/disk"
	"dfs/wal"
)

const (
	// adoptingMark is an empty file in a data directory, outside its vault, while a standby is copied there.
	adoptingMark = "adopting"
	// startRoomBytes is what a node needs beside its store, to write the first entries.
	startRoomBytes = 64 << 20
)

// copiedEntries are the parts of a standby that make a store. A standby may lack catchup.json.
var copiedEntries = []string{"blocks", "raft", "catchup.json", identityFile}

func isAdopting(data string) bool {
	return exists(filepath.Join(data, adoptingMark)) || isMovingAside(data)
}

func isStandby(data string) bool { return exists(filepath.Join(data, standbydir.Mark)) && hasRun(data) }

// CheckNotAdopting keeps a node from starting on a part of a store.
func CheckNotAdopting(data string) error {
	if !isAdopting(data) {
		return nil
	}
	return errors.New(errors.KindInvalid, "the data directory %s has an unfinished copy of a standby; unless the command "+
		"still runs, repeat it: dfs node adopt --data %[1]s --disk DIR", escape.ShellWord(data))
}

// lacksStore reports whether Adopt must look for a standby. openStore judges all other directories.
func lacksStore(data string) bool {
	if isAdopting(data) || isStandby(data) {
		return true
	}
	_, err := vault.At(data).State()
	return err == nil && !hasRun(data) && !exists(filepath.Join(data, diskLabelFile))
}

// takeStandby makes a store of the newest standby, and moves an older store aside. It returns the directory that has the
// store's files.
func (a *Adoption) takeStandby(ctx context.Context, opt AdoptOptions, dirs []string, current *config.Config,
) (store string, _ *loneStore, _ error) {
	replacesStore := !lacksStore(opt.Data)
	if replacesStore {
		dirs = foundPaths(a.Disks)
	} else if err := checkTarget(opt.Data, opt.ConfigDir); err != nil {
		return "", nil, err
	}
	from, err := a.chooseStandby(ctx, opt, dirs, current)
	if err != nil {
		return "", nil, err
	}
	a.Standby, a.Written = from.path, from.Written
	a.Disks, err = storage.LocateAmong(from.disks(), dirs)
	if err := cmp.Or(err, checkDiskPaths(a.Disks, opt.ConfigDir)); err != nil {
		return "", nil, errors.New(errors.KindOf(err), "nothing was changed: %w", err)
	}
	a.NewerDisk = from.findDiskWrittenLater(ctx, a.Disks)
	a.IsOutdated = from.isOutdated || a.NewerDisk != ""
	if a.IsOutdated && !opt.AcceptOldStore {
		return "", nil, errOldStandby(from, a.Disks, a.Skipped)
	}
	if i := slices.IndexFunc(a.Disks, isUnread); i >= 0 && !opt.AcceptOldStore {
		return "", nil, errUnreadDisk(from, a.Disks[i].Path, a.Skipped)
	}
	a.IsRecovered = a.NewerDisk == "" || from.needsRecovery()
	c := standbyCopy{from: from, to: vault.At(opt.Data), disks: a.Disks, isOld: !a.IsRecovered,
		replacesStore: replacesStore || isMovingAside(opt.Data), encryption: cmp.Or(from.roster.Encryption, EncryptionOf(current))}
	if current != nil {
		c.listed = current.Disks()
	}
	if err := c.prepare(opt.AllowUnencrypted); err != nil {
		return "", nil, err
	}
	opt.Copying(from.path, c.bytes)
	store, err = c.run(ctx)
	a.Aside = c.aside
	if err := cmp.Or(err, ReturnToOwner(opt.Data)); err != nil {
		return "", nil, errors.New(errors.KindOf(err), "%w\nthe standby is as it was; when the cause is fixed, repeat this "+
			"command; if the standby's disk has read errors, use an image of it", err)
	}
	return store, from.loneStore, nil
}

// checkTarget refuses a data directory that cannot take the copy of any standby.
func checkTarget(data, configDir string) error {
	name := escape.ShellWord(data)
	if err := fstab.CheckMounted(fstab.SystemFile, data); err != nil {
		return errors.New(errors.KindOf(err), "the data directory %s is not mounted, and nothing was changed: %w\n"+
			"If that disk is dead, put the new one into its line of fstab", name, err)
	}
	for dir := existingPart(data); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := disk.PeekLabel(dir); err == nil {
			return errors.New(errors.KindInvalid, "%s lies in a pool disk, and nothing was changed: give that disk with "+
				"--disk, and an empty directory on the new SSD with --data", name)
		}
	}
	if isStandby(data) {
		return errors.New(errors.KindInvalid, "%s is a standby, and nothing was changed: leave it on its pool disk, give "+
			"that with --disk, and an empty directory with --data", name)
	}
	if isAdopting(data) {
		return nil
	}
	entries, err := os.ReadDir(data)
	if err != nil && !os.IsNotExist(err) {
		return errors.New(errors.KindOf(err), "the data directory: %w", err)
	}
	for _, entry := range entries {
		if entry.Name() != "lost+found" && !advice.IsAside(entry.Name()) {
			return errors.New(errors.KindExist, "%s holds no store that can be adopted, but other files, such as %q, and "+
				"nothing was changed: give the store's directory with --data, or an empty one to copy a standby into",
				name, entry.Name())
		}
	}
	if isService(configDir) {
		return systemd.CheckDataDir(data)
	}
	return nil
}

// existingPart returns the longest beginning of an absolute path that exists, without symbolic links.
func existingPart(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil || path == filepath.Dir(path) {
		return cmp.Or(resolved, path)
	}
	return existingPart(filepath.Dir(path))
}

// standbyCopy turns a standby into a store; the package comment has the steps.
type standbyCopy struct {
	from       *standby
	to         vault.Dir
	disks      []storage.Location
	listed     []string           // the disks that the settings name
	encryption *roster.Encryption // nil for a plain cluster
	// isOld leaves out the recovery, after which a clean fsck would free the data that the standby does not know.
	isOld bool
	// replacesStore says that the data directory has an older store, or a part of one.
	replacesStore bool
	aside         string // where run has moved that

	// prepare sets the rest.

	bytes uint64
	state vault.State // that the store is to have
}

// prepare checks that the data directory can hold the store. It changes nothing.
func (c *standbyCopy) prepare(allowUnencrypted bool) error {
	dir := existingPart(c.to.Path)
	free, err := diskspace.Free(dir)
	if err != nil {
		return err
	}
	room := uint64(free) + allocatedBytes(c.to.Path, unfinishedEntries(c.to.Path))
	c.bytes = allocatedBytes(c.from.path, copiedEntries)
	// The blocks grow to their use while the node applies the log.
	if need := max(c.bytes, c.from.state.Used()*wal.BlockSize) + startRoomBytes; room < need {
		return errors.New(errors.KindNoSpace, "the store needs at least %s, but %s has only %s free, and nothing was "+
			"changed: mount a larger disk there", parse.SizeText(need), escape.ShellWord(c.to.Path), parse.SizeText(room))
	}
	if c.encryption == nil || slices.Contains(c.encryption.Plain, c.from.Incarnation) {
		c.state = vault.Plain
		return nil
	}
	c.state = vault.Unlocked
	err = vault.CheckSupport(dir)
	if errors.Is(err, errors.KindNotSupported) && allowUnencrypted {
		c.state = vault.Admitted
	} else if err != nil {
		return errors.New(errors.KindOf(err), "the cluster is encrypted, and nothing was changed: %w", err)
	}
	return nil
}

// unfinishedEntries returns the names that an interrupted copy may have left beside its mark.
func unfinishedEntries(data string) (names []string) {
	if !isAdopting(data) || isMovingAside(data) {
		return nil
	}
	own := append([]string{lockFile, "disks.json", filepath.Base(vault.At(data).Inner())}, copiedEntries...)
	entries, _ := os.ReadDir(data) // the copy fails on what is left
	for _, entry := range entries {
		if name := entry.Name(); slices.Contains(own, strings.TrimSuffix(name, ".tmp")) || isLeftOfVault(name) {
			names = append(names, name)
		}
	}
	return names
}

func (c *standbyCopy) run(ctx context.Context) (store string, _ error) {
	if err := makeDataDir(c.to.Path); err != nil {
		return "", err
	}
	target, err := lockfile.LockDir(c.to.Path)
	if err != nil {
		return "", err
	}
	defer func() { _ = target.Close() }() // it was never written
	source, err := lockfile.Share(filepath.Join(c.from.path, lockFile))
	if err != nil {
		return "", err
	}
	defer func() { _ = source.Close() }() // likewise
	if store, err = c.begin(); err != nil {
		return "", err
	}
	if err := copyEntries(ctx, c.from.path, store, copiedEntries); err != nil {
		return "", err
	}
	if err := node.MendCopy(store, c.from.Stored); err != nil {
		return "", err
	}
	if !c.isOld {
		if err := node.Recover(store); err != nil {
			return "", err
		}
	}
	clusters := append(slices.Clone(c.from.state.Pool().Clusters), c.from.Cluster)
	if err := storage.Remember(store, clusters[0], c.disks, c.listed); err != nil {
		return "", err
	}
	return store, c.to.Remove(filepath.Join(c.to.Path, adoptingMark))
}

// begin marks the data directory, and returns an empty directory for the store's files.
func (c *standbyCopy) begin() (store string, err error) {
	data := c.to.Path
	switch {
	case c.replacesStore:
		c.aside, err = moveStoreAside(data, c.disks)
	case !isAdopting(data) && hasRun(data):
		err = errors.New(errors.KindExist, "another command has put a store into %s", escape.ShellWord(data))
	default:
		err = markAdopting(data)
	}
	if err != nil {
		return "", err
	}
	for _, name := range unfinishedEntries(data) {
		if err := os.RemoveAll(filepath.Join(data, name)); err != nil {
			return "", err
		}
	}
	if err := cmp.Or(durable.SyncDir(data), durable.SyncDir(filepath.Dir(data))); err != nil {
		return "", err
	}
	switch c.state {
	case vault.Admitted:
		return data, c.to.Admit()
	case vault.Unlocked:
		return c.to.Inner(), c.encrypt()
	default:
		return data, nil
	}
}

// encrypt prefers the wraps of the standby's disk, which the owner has just opened, to the roster's, which may be older.
func (c *standbyCopy) encrypt() error {
	e := c.encryption
	if err := createStore(c.to, e); err != nil {
		return err
	}
	return cmp.Or(
		c.to.InheritWrap(vault.RecoveryWrap, c.from.disk, vault.Recipient{Public: e.Recovery, Made: e.RecoveryMade}),
		c.to.InheritWrap(vault.PassphraseWrap, c.from.disk, vault.Recipient{Public: e.Passphrase, Identity: e.PassphraseIdentity}))
}
