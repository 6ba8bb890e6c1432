package node

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"dfs/blockstore/newest"
	"dfs/blockstore/standbydir"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/base/hostfile"
	"dfs/node/standby"
	"dfs/node/storage"
	"dfs/pool/slot"
)

// checkNoStandby keeps a node from starting in a standby, which may lack the newest changes.
func checkNoStandby(data string) error {
	if !hostfile.Exists(filepath.Join(data, standbydir.Mark)) || !hostfile.Exists(filepath.Join(data, "blocks")) {
		return nil
	}
	return errors.New(errors.KindInvalid, "%s is a standby, and no store: to make a store of it, run "+
		"dfs node adopt --data EMPTY_DIR --disk POOL_DISK", escape.ShellWord(data))
}

// newStandbys returns nil for a node that can start no standby.
func (g *group) newStandbys(opt *Options) *standby.Manager {
	if opt.StartStandby == nil {
		return nil
	}
	storeDrives := sync.OnceValue(func() []string { return g.disks.StoreDrives() })
	return standby.New(standby.Options{
		Data: opt.Data, Replica: g.replica, Source: g.replica.Standbys(), Start: opt.StartStandby, Log: g.log,
		Disks:      func() []storage.DiskInfo { return g.disks.DiskInfos(storeDrives()) },
		Passphrase: g.passphrase, StoreDrives: storeDrives,
		Owner: opt.disk,
		Inspect: func(dir string) (newest.Version, error) {
			found, err := SurveyStandby(dir)
			if err != nil {
				return newest.Version{}, err
			}
			return found.Version(), nil
		},
		MarkOld: func(ctx context.Context, disk slot.DiskID, written time.Time) error {
			return g.pool.leader.MarkOld(ctx, disk, written) // it opens later
		},
	})
}

func (g *group) passphrase() vault.Recipient {
	if g.issuer == nil || !g.replica.Leadership().Self {
		return vault.Recipient{}
	}
	if settings := g.issuer.Roster().Encryption; settings != nil {
		return vault.Recipient{Public: settings.Passphrase, Identity: settings.PassphraseIdentity}
	}
	return vault.Recipient{}
}

// runStandbys returns the function that ends them. That must precede the end of the replica, whose log they read.
func (g *group) runStandbys() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if g.pool.standbys != nil {
		running.Go(func() { g.pool.standbys.Run(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}
