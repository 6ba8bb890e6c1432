// Package source reads the store and the pool disks of a cluster that does not run.
//
// # Contract
//
// Nothing here writes to those directories, so they may be on read-only mounts. The recovery of the store and the redo
// of its log go to an overlay. Shared locks refuse a running node's directory, and keep a node from starting.
//
// Every block that a read returns fits its checksum. A slot is written once and its checksums name its owner, so any
// file with the slot will do, whatever the pool's table says: one of a removed disk, or of a stale clone.
package source

import (
	"cmp"
	"context"
	stderrors "errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile"
	"dfs/internal/base/hostfile/fscrypt"
	"dfs/internal/base/manual"
	"dfs/pool/disk"
)

// Options names the directories.
type Options struct {
	Store string // a member's data directory, or ""
	Disks []string
	// KeepsStore reads Store even if a standby on the disks is newer.
	KeepsStore bool
	// Key returns the recovery key or the passphrase. It is called for each locked directory.
	Key func() (string, error)
	// Scratch is a directory for a file without a name, which takes the blocks that the log changes.
	Scratch string
	// Warnf hears of what is amiss, but does not prevent reading.
	Warnf func(format string, args ...any)
}

// Source is the open directories.
type Source struct {
	Store   *Store // nil if none was given, and no standby opens
	Standby string // the path of Store, if that is a standby which was found on the disks
	Pool    *Pool

	opt    Options
	closes []func() error
}

// Open unlocks and opens the directories, and refuses those of different clusters.
func Open(ctx context.Context, opt Options) (*Source, error) {
	s := &Source{opt: opt, Pool: newPool(opt.Warnf)}
	s.closeLater(s.Pool)
	if err := s.open(ctx); err != nil {
		return nil, stderrors.Join(err, s.Close())
	}
	return s, nil
}

// open takes the disks first, so that a mistake there does not have to wait for the redo.
func (s *Source) open(ctx context.Context) error {
	for _, path := range s.opt.Disks {
		if err := s.openDisk(disk.Within(path)); err != nil {
			return err
		}
	}
	var storeErr error
	if s.opt.Store != "" {
		if s.Store, storeErr = s.openStore(ctx, s.opt.Store); storeErr == nil {
			return s.takeNewest(ctx)
		} else if errors.Is(storeErr, errors.KindBusy) {
			return storeErr
		}
	}
	if err := s.takeStandby(ctx); err != nil || s.Store == nil {
		return cmp.Or(err, storeErr, s.Pool.checkOneCluster())
	}
	if storeErr != nil {
		s.opt.Warnf("the store does not open, so a standby takes its place: %v", storeErr)
	}
	s.warnOfAbsentDisks()
	return nil
}

// Close closes the directories, and locks those again that Open has unlocked.
func (s *Source) Close() (err error) {
	for _, call := range slices.Backward(s.closes) {
		err = stderrors.Join(err, call())
	}
	return err
}

func (s *Source) closeLater(c io.Closer) { s.closes = append(s.closes, c.Close) }

// unlock returns the directory that has the data. It avoids vault.Dir.Unlock, which replaces a damaged key file.
func (s *Source) unlock(path string) (data string, _ error) {
	if info, err := os.Stat(path); err != nil {
		return "", err
	} else if !info.IsDir() {
		return "", errors.New(errors.KindNotDir, "%s is no directory; mount a device or an image read-only, and name "+
			"the directory in it (see %s)", path, Guide)
	}
	v := vault.At(path)
	state, err := v.State()
	switch {
	case err != nil && isDecryptedCopy(v), state == vault.Unlocked:
		return v.Inner(), nil
	case err != nil:
		return "", err
	case state != vault.Locked:
		return path, nil
	}
	typed, err := s.opt.Key()
	if err != nil {
		return "", err
	}
	key, err := v.KeyFor(typed)
	if err != nil {
		return "", err
	}
	if err := fscrypt.AddKey(path, key); err != nil {
		return "", err
	}
	s.closes = append(s.closes, func() error { return fscrypt.RemoveKey(path, key.ID()) })
	return v.Inner(), nil
}

// isDecryptedCopy reports whether v is a file-by-file copy of an unlocked vault, which a node would refuse.
func isDecryptedCopy(v vault.Dir) bool {
	return exists(v.Inner(), "node.json") || exists(v.Inner(), "label.json")
}

func exists(dir, name string) bool { return hostfile.Exists(filepath.Join(dir, name)) }

// Guide is the section of the manual on salvage.
var Guide = manual.Place{Guide: "recovery.md", Section: "Salvage files from the disks"}

func errInUse(path string) error {
	return errors.New(errors.KindBusy, "a running node uses %s; stop it first, because its data changes meanwhile", path)
}
