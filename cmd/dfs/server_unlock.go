package main

import (
	"context"
	"fmt"
	"sync"

	"dfs/host/setup"
	"dfs/host/systemd"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
	"dfs/node"
	"dfs/node/issuer"
	"dfs/node/observe/console"
	"dfs/node/observe/web"
	"dfs/node/unlock"
)

// openStore comes before anything looks into a member's data directory. It encrypts a new store if the cluster is
// encrypted, waits while the store is locked, and then points opt.Data at the data. configured is nil for a plain node.
// server is nil without --http.
func openStore(ctx context.Context, opt *node.Options, configured *config.Config, server *web.Server, events *console.Events,
) (err error) {
	if err := setup.CheckNotAdopting(opt.Data); err != nil {
		return err
	}
	store := vault.At(opt.Data)
	if configured == nil {
		if state, err := store.State(); err == nil && state.IsEncrypted() {
			return usageError{errors.New(errors.KindInvalid, "the store in %s is encrypted, so its node needs its "+
				"configuration: give --config DIR instead of --id and --data; if that is lost, run: "+
				"dfs node adopt --data %[1]s", escape.ShellWord(opt.Data))}
		}
		return nil
	}
	opt.Unlocker, err = unlock.New(unlock.Options{Store: store, Credentials: opt.Credentials,
		Addresses: configured.Addresses, Log: opt.Logger})
	if err != nil {
		return err
	}
	if err := setup.EncryptNewStore(store, setup.EncryptionOf(configured)); err != nil {
		return err
	}
	go opt.Unlocker.Run(ctx)
	if state, _ := store.State(); state == vault.Locked { // Data reports an error
		stopHTTP, err := serveLockedHTTP(ctx, server, *opt, configured, events)
		if err != nil {
			return err
		}
		err = awaitUnlock(ctx, *opt, configured)
		stopHTTP()
		if err != nil {
			return err
		}
	}
	if opt.Data, err = store.Data(); err != nil {
		return err
	}
	return setup.FindCluster(opt, configured)
}

// awaitUnlock counts as ready for systemd, like a node without a majority. So it holds up no boot, and is not killed.
func awaitUnlock(ctx context.Context, opt node.Options, configured *config.Config) error {
	next := "start another member, or run dfs unlock"
	if len(configured.FormerAddresses()) > 0 {
		next += "; if the other members have new addresses too, see: dfs node move --help"
	}
	opt.Logger.Warn("the store is locked", "data", opt.Data, "next", next)
	var renewing sync.WaitGroup
	defer renewing.Wait()
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	renewing.Go(func() { issuer.RenewWhileLocked(waiting, opt.Credentials, opt.Logger) })
	health := systemd.Health{Summary: fmt.Sprintf("node %s is locked: %s", opt.ID, next)}
	go systemd.SuperviseWait(waiting, func() systemd.Health { return health }, opt.Logger)
	if err := opt.Unlocker.Await(ctx, opt.Listen); err != nil {
		return err
	}
	opt.Logger.Info("the store is unlocked")
	return nil
}
