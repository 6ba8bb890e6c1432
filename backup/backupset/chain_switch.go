package backupset

import (
	"context"
	"slices"

	"golang.org/x/sys/unix"

	"dfs/backup"
	"dfs/backup/archive"
	"dfs/backup/chain"
	"dfs/backup/repo"
	"dfs/backup/target"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/lockfile"
	"dfs/internal/base/parse"
)

// Switch creates a repository in the chain's directory, for the backup that o describes. It changes no file of the
// chain.
//
//  1. Make dfs status report the directory's first backup as unfinished. So a refusal, a failure or a crash shows at
//     once. The repository's first finished backup ends the warning.
//  2. Refuse what would change the nature of the backups unnoticed, a disk without room, and a cluster that takes
//     no snapshot.
//  3. Create the repository. Its config is the one atomic step: from then on every command takes the directory
//     for a repository, so none takes the chain's last backup for the newest.
//
// The repository gets the chain's id. So its first run removes the chain's snapshots as its own.
func (c Chain) Switch(ctx context.Context, from backup.Cluster, o SaveOptions) error {
	lock, err := lockfile.LockDir(c.Path)
	if errors.Is(err, errors.KindBusy) {
		return errors.New(errors.KindBusy, "another backup or prune is running in %s; wait for it to end", c.Path)
	} else if err != nil {
		return err
	}
	defer lock.Close()
	listing, err := chain.List(c.Path)
	if err != nil {
		return err
	}
	snapshots, err := from.Logical().Snapshots(ctx)
	if err != nil {
		return err
	}
	if _, err := backup.FindSnapshot(snapshots, o.Snapshot); err != nil && o.Snapshot != "" {
		return err
	}
	backup.RecordChainEnd(ctx, from.Runs, listing.ID(), snapshots, c.Observer.Begin("backing up"))
	if err := checkSwitch(ctx, from, listing, o); err != nil {
		return err
	}
	if o.Snapshot == "" {
		if err := trySnapshot(ctx, from, listing.ID()); err != nil {
			return err
		}
	}
	a, err := target.Parse(c.Path)
	if err != nil {
		return err
	}
	t, err := target.Open(ctx, a, target.Options{})
	if err != nil {
		return err
	}
	defer t.Close()
	return repo.InitBeside(ctx, t, a, o.Recipients, listing.ID())
}

func checkSwitch(ctx context.Context, from backup.Cluster, l *chain.Listing, o SaveOptions) error {
	if !o.Moved {
		location, err := backup.Locate(l.Dir)
		if err != nil {
			return err
		}
		if err := location.CheckChain(ctx, from.Runs, l.Dir); err != nil {
			return err
		}
	}
	isPlain := len(o.Recipients.Texts()) == 0
	allowsPlain := o.Full && o.NoEncryption
	if isPlain && !allowsPlain && mayBeEncrypted(l) {
		return errors.New(errors.KindInvalid, "the backups in %s are encrypted or unreadable; give the same --recipient "+
			"as before. To go on without encryption, give --full --no-encryption", l.Dir)
	}
	if o.Full {
		return nil
	}
	if err := checkSameKind(l, from.ID, o.Recipients); err != nil {
		return err
	}
	return checkRoom(l)
}

// trySnapshot takes a snapshot and removes it. The repository's first run removes the chain's snapshot before it takes
// its own. If it then got none, dfs status would never again warn about the directory.
func trySnapshot(ctx context.Context, from backup.Cluster, id string) error {
	name := backup.SnapshotPrefix(id) + "trial"
	if err := errors.Ignore(from.CreateSnapshot(ctx, name), errors.KindExist); err != nil {
		return err
	}
	return errors.Ignore(from.RemoveSnapshot(ctx, name), errors.KindNotExist)
}

// mayBeEncrypted goes by the newest readable header. That of an unfinished backup counts if there is no other.
func mayBeEncrypted(l *chain.Listing) bool {
	for _, e := range slices.Backward(slices.Concat(l.Partial, l.Entries)) {
		if e.Header != (archive.Header{}) {
			return e.Header.Encrypted()
		}
	}
	return len(l.Entries) > 0
}

// checkSameKind compares the cluster and the recipients with those of the newest readable backup.
func checkSameKind(l *chain.Listing, cluster string, to archive.Recipients) error {
	const remedy = "or start anew with --full"
	for _, e := range slices.Backward(l.Entries) {
		switch h := e.Header; {
		case errors.Is(e.Err, errors.KindTooNew):
			return e.Err
		case h == archive.Header{}:
			continue
		case h.Cluster != cluster:
			return errors.New(errors.KindForeign, "%s holds backups of cluster %s, and this is cluster %s; "+
				"use another directory, %s", l.Dir, h.Cluster, cluster, remedy)
		case h.Recipients == to.Digest():
			return nil
		case h.Encrypted():
			return errors.New(errors.KindInvalid, "the backups in %s are encrypted to other recipients; "+
				"give the same --recipient as before, %s", l.Dir, remedy)
		default:
			return errors.New(errors.KindInvalid, "the backups in %s are not encrypted; leave out --recipient, %s", l.Dir, remedy)
		}
	}
	return nil
}

// checkRoom expects the repository's first backup to be as large as the chain's newest full one.
func checkRoom(l *chain.Listing) error {
	var needed uint64
	for _, e := range l.Entries {
		if e.Err == nil && e.Header.Full() {
			needed = uint64(e.Size)
		}
	}
	var disk unix.Statfs_t
	knowsSize := unix.Statfs(l.Dir, &disk) == nil && disk.Blocks > 0 // some network file systems do not
	if free := disk.Bavail * uint64(disk.Frsize); knowsSize && free < needed {
		return errors.New(errors.KindNoSpace, "%s holds a chain, which continues in a repository with a full backup. "+
			"That needs about %s, and the disk has %s free. Make room, or back up to another disk; to try anyway, "+
			"add --full", l.Dir, parse.SizeText(needed), parse.SizeText(free))
	}
	return nil
}
