package storage

import (
	"context"
	stderrors "errors"
	"time"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/retry"
	"dfs/internal/wire/poolpb"
	"dfs/pool/disk"
	"dfs/pool/report"
	"dfs/pool/slot"
)

// upkeepPauseMax lies between two attempts to write a wrap or to store a key, once several have failed.
const upkeepPauseMax = time.Minute

// undatedKeyWait is how long leaders must name a recovery key without a date, before it replaces another. Release 0.5
// stored no dates, and a leader that was deposed may name an old key for a moment.
const undatedKeyWait = 5 * time.Second

// lockedError is the problem of a drive whose own disk is mounted, but locked.
type lockedError struct {
	error
	disk *disk.Disk // closed
}

// lockedDisk returns nil unless the drive's disk is locked. It needs Service.mu.
func (d *drive) lockedDisk() *disk.Disk {
	locked, _ := stderrors.AsType[lockedError](d.problem)
	return locked.disk
}

func encryptionOf(p disk.Protection) report.Encryption {
	switch p.State {
	case vault.Locked, vault.Unlocked:
		return report.Encrypted
	case vault.Admitted:
		return report.Admitted
	case vault.Plain:
		return report.Plain
	}
	return ""
}

// unlock gets a disk's key from the leader, and gives it to the kernel.
func (s *Service) unlock(ctx context.Context, path string, id fscrypt.KeyID) error {
	key, err := s.fetchKey(ctx, id)
	if err == nil {
		err = disk.Unlock(ctx, path, key)
	}
	switch word := escape.ShellWord(path); {
	case errors.Is(err, errors.KindNotExist):
		return errors.New(errors.KindAccess, "%s is locked, and the cluster does not have its key; unless it belongs to "+
			"another cluster, get the recovery key, and on node %s run: dfs unlock %[1]s", word, s.opt.Node)
	case err != nil:
		return errors.New(errors.KindOf(err), "%s is locked, and node %s has not got its key from the leader: %w; "+
			"see: dfs status", word, s.opt.Node, err)
	}
	return nil
}

func (s *Service) fetchKey(ctx context.Context, id fscrypt.KeyID) (key fscrypt.Key, _ error) {
	if s.opt.Keys == nil {
		return key, errors.Of(errors.KindNotExist)
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	reply, err := s.opt.Keys.Fetch(ctx, &poolpb.FetchKeyRequest{KeyId: id[:]})
	copy(key[:], reply.GetKey()) // disk.Unlock checks the key
	return key, err
}

func (s *Service) storeKey(ctx context.Context, id slot.DiskID, key fscrypt.Key) error {
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	_, err := s.opt.Keys.Store(ctx, &poolpb.StoreKeyRequest{Disk: uint64(id), Key: key[:]})
	if err != nil {
		return errors.New(errors.KindOf(err), "the leader has not stored the disk's key: %w", err)
	}
	return nil
}

// recoveryFor returns the recipient for the wrap of a new disk, or "" if the disk is to be plain. The leader decides,
// because this node's roster may be out of date.
func (s *Service) recoveryFor(ctx context.Context, c candidate, mayAdmit bool) (string, error) {
	if s.opt.Keys == nil || c.Protection().State == vault.Admitted {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	reply, err := s.opt.Keys.Prepare(ctx, &poolpb.PrepareKeyRequest{})
	if err != nil || reply.Recovery == "" {
		return "", err
	}
	err = c.CheckEncryptable(ctx)
	switch isUnsupported := errors.Is(err, errors.KindNotSupported); {
	case mayAdmit && (isUnsupported || reply.Obstacle != ""):
		return "", nil
	case err == nil && reply.Obstacle != "":
		err = errors.New(errors.KindBusy, "%s cannot be encrypted yet, because %s; or to use it without encryption, "+
			"run: dfs disk add %s %[1]s", escape.ShellWord(c.path), reply.Obstacle, vault.AdmitFlag)
	}
	return reply.Recovery, err
}

// recoveryKey is the recovery key that a leader names.
type recoveryKey struct {
	public  string // "" without encryption
	made    int64  // see vault.Recipient
	cluster string // the id that the cluster has had since its last recovery
}

func recoveryOf(reply *poolpb.ReportResponse) recoveryKey {
	key := recoveryKey{public: reply.Recovery, made: reply.RecoveryMade}
	if len(reply.Clusters) > 0 {
		key.cluster = reply.Clusters[len(reply.Clusters)-1]
	}
	return key
}

// leaderState is what a reply says about the keys.
type leaderState struct {
	recovery recoveryKey
	// The catalog loses a key only by dfs node recover, which changes one of these.
	term     uint64
	timeline slot.Timeline
}

// runKeyUpkeep keeps both ways to an encrypted disk's key: the wrap for the recovery key, and the catalog's entry. It
// waits until the leader has accepted the disk, because another cluster's disk must keep its wrap and its key. After
// that, it touches the disk only for a new recovery key, or for a key that the catalog lacks.
func (k *keeper) runKeyUpkeep(ctx context.Context) {
	s := k.drive.service
	if s.opt.Keys == nil || !k.disk.Protection().State.IsEncrypted() {
		return
	}
	var wrapped, named recoveryKey
	var namedSince time.Time
	var stored leaderState
	for backoff := (retry.Backoff{Min: pollEvery, Max: upkeepPauseMax}); ctx.Err() == nil; {
		s.mu.Lock()
		now, replied, contact := s.reporter.leader, s.reporter.replied, s.reporter.contact
		s.mu.Unlock()
		if now.recovery != named {
			named, namedSince = now.recovery, time.Now()
		}
		isDue := k.isListed() && now.recovery.public != ""
		var wrapErr, storeErr error
		if isDue && stored != now {
			if storeErr = k.keepStored(ctx); storeErr == nil {
				stored = now
			}
		}
		if isDue && wrapped != named && k.mayTry(named, contact.Sub(namedSince)) {
			if wrapErr = k.keepWrapped(ctx, named); wrapErr == nil {
				wrapped = named
			}
		}
		if err := stderrors.Join(storeErr, wrapErr); err != nil && ctx.Err() == nil {
			k.log.Warn("cannot keep the key of a pool disk safe, and will retry", "path", k.drive.path, "error", err)
			_ = backoff.Wait(ctx) // the loop checks ctx
			continue
		}
		backoff.Reset()
		select {
		case <-replied:
		case <-ctx.Done():
		}
	}
}

// keepStored stores the key again if the catalog lacks it.
func (k *keeper) keepStored(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, disk.HangAfter)
	defer cancel()
	s, id := k.drive.service, k.disk.Protection().KeyID
	_, err := s.opt.Keys.Fetch(ctx, &poolpb.FetchKeyRequest{KeyId: id[:], CheckOnly: true})
	if !errors.Is(err, errors.KindNotExist) {
		return err
	}
	key, err := k.disk.Key(ctx)
	if err != nil {
		return err
	}
	return s.storeKey(ctx, k.id, key)
}

// mayTry reports whether leaders have named a key for long enough.
func (k *keeper) mayTry(key recoveryKey, namedFor time.Duration) bool {
	current := k.disk.Protection().Recovery
	replacesAnother := current != "" && current != key.public
	return !replacesAnother || key.made != 0 || namedFor >= undatedKeyWait
}

// keepWrapped succeeds if the wrap refuses the key, because another attempt would only wake the disk. Status warns.
func (k *keeper) keepWrapped(ctx context.Context, key recoveryKey) error {
	s := k.drive.service
	recovery := vault.Successor{Public: key.public, Made: key.made,
		MayHaveForked: k.disk.Label().Cluster != key.cluster}
	err := k.disk.KeepVault(ctx, recovery)
	if errors.Is(err, errors.KindCorrupt) && s.unlock(ctx, k.drive.path, k.disk.Protection().KeyID) == nil {
		err = k.disk.KeepVault(ctx, recovery) // the unlock has repaired the key's file
	}
	if stderrors.Is(err, vault.ErrNotNewer) {
		k.log.Warn("a pool disk keeps another recovery key than the cluster's", "cause", err,
			"next", "keep both keys, and run dfs encryption set --new-recovery-key")
		return nil
	}
	if err == nil {
		s.reporter.notify()
	}
	return err
}
