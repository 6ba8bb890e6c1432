package source

import (
	"context"
	"log/slog"
	"path/filepath"

	"dfs/blockstore"
	"dfs/blockstore/cutplan"
	"dfs/blockstore/device"
	"dfs/blockstore/raftstore"
	"dfs/internal/base/errors"
	"dfs/internal/base/hostfile/overlay"
)

// Store is a member's replica after the redo of its log.
type Store struct {
	State *blockstore.State
	Log   cutplan.Summary
	// DamagedChunks counts the damaged entries of the chunk map. Their blocks are unreadable, or seem absent.
	DamagedChunks int

	device *device.Device
}

func (s *Source) openStore(ctx context.Context, path string) (*Store, error) {
	data, err := s.unlock(path)
	if err != nil {
		return nil, err
	}
	blocks := filepath.Join(data, "blocks")
	if _, err := filepath.EvalSymlinks(blocks); errors.Is(err, errors.KindNotExist) {
		return nil, errNoStore(path, data)
	}
	changes, err := overlay.New(blocks, s.opt.Scratch)
	if err != nil {
		return nil, errors.New(errors.KindOf(err), "cannot make a scratch file in %s: %w", s.opt.Scratch, err)
	}
	s.closeLater(changes)
	store, log := new(Store), slog.New(slog.DiscardHandler) // each failure also reaches its caller
	store.device, store.DamagedChunks, err = device.Options{Logger: log}.OpenOverlay(changes)
	if err == nil {
		s.closeLater(store.device)
		replica := raftstore.Options{Dir: data, Device: store.device, Logger: log}
		store.State, store.Log, err = replica.Stopped().Redo(ctx)
	}
	if err != nil {
		return nil, explainStore(path, err)
	}
	return store, nil
}

func errNoStore(path, data string) error {
	if exists(data, "label.json") {
		return errors.New(errors.KindInvalid, "%s is a pool disk; give it with --disk", path)
	}
	return errors.New(errors.KindNotExist, "%s has no store: --store takes a member's data directory, which has "+
		"node.json and blocks", path)
}

func explainStore(path string, err error) error {
	switch kind := errors.KindOf(err); kind {
	case errors.KindBusy:
		return errInUse(path)
	case errors.KindInterrupted, errors.KindTooNew, errors.KindAccess:
		return err
	default:
		return errors.New(kind, "cannot read the store in %s (%w); keep it, and try another member's store, or the "+
			"pool disks alone", path, err)
	}
}

// Cluster returns an id that all stores of the cluster have, or "" if it is lost.
func (s *Store) Cluster() string {
	if ids := s.State.Pool().Clusters; len(ids) > 0 {
		return ids[0]
	}
	return s.Log.Cluster
}
