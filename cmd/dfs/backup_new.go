package main

import (
	"context"

	"dfs/backup"
	"dfs/backup/backupset"
	"dfs/backup/target"
	"dfs/host/setup"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
)

// What dfs backup does before it writes into a TARGET.

const (
	noEncryptionUsage = "allow backups that anybody can read, although the cluster is encrypted or TARGET is remote"
	noMountCheckUsage = "create a repository even if its disk seems not to be mounted"
)

// errUnencrypted refuses a backup that would undo the encryption of its cluster.
func errUnencrypted() error {
	return usageError{errors.New(errors.KindInvalid, "the cluster is encrypted, but anybody could read these backups: "+
		"give --recipient and a new TARGET (dfs backup keygen makes a key), or add --no-encryption")}
}

// choosesEncryption reports whether the user has said what to do about encryption.
func (f *backupFlags) choosesEncryption() bool {
	return len(f.recipients) > 0 || f.options.NoEncryption
}

// checkEncryption is for a TARGET that has no recipients of its own.
func (f *backupFlags) checkEncryption(ctx context.Context, o *operator) error {
	if f.choosesEncryption() || !o.usesTLS() {
		return nil
	}
	status, err := o.client.StatusWithEncryption(ctx)
	if err != nil {
		return err
	}
	if setup.IsEncrypted(o.target.Config) || status.Encryption != nil {
		return errUnencrypted()
	}
	return nil
}

// start makes a repository of a directory that is none, and then backs up.
func (f *backupFlags) start(t *targetFlags) action {
	return func(ctx context.Context, o *operator) (err error) {
		f.options.LeaveNothingOut = f.leaveOut.nothing
		if f.options.LeaveOut, err = f.leaveOut.list(o, nil); err != nil {
			return err
		}
		switch path := o.operands[0]; {
		case path == backupset.Pipe || backupset.IsRepository(path):
		case backupset.HoldsChain(path):
			err = f.switchChain(ctx, o)
		default:
			err = f.createUnasked(ctx, o, t)
		}
		if err != nil {
			return err
		}
		return t.open(f.run)(ctx, o)
	}
}

// switchChain creates a repository beside the files of a chain.
func (f *backupFlags) switchChain(ctx context.Context, o *operator) error {
	if err := f.checkEncryption(ctx, o); err != nil {
		return err
	}
	source, err := o.cluster().OpenSnapshots(ctx)
	if err != nil {
		return err
	}
	defer source.Close()
	chain := backupset.Chain{Path: o.operands[0], Observer: o.observer()}
	if err := chain.Switch(ctx, source.Cluster, f.options); err != nil {
		return err
	}
	o.notice("dfs no longer adds to a chain, so it has created " + f.repositoryKind() + " repository in " +
		escape.Name(chain.Path) + ", for this backup and all later ones")
	return nil
}

// createUnasked refuses a directory that has lost its backups, which dfs backup init accepts.
func (f *backupFlags) createUnasked(ctx context.Context, o *operator, t *targetFlags) error {
	a, err := target.Parse(o.operands[0])
	if err != nil {
		return err
	}
	if err := f.checkEncryption(ctx, o); err != nil {
		return err
	}
	if err := o.cluster().CheckLocation(ctx, a.Path, f.options.Moved); err != nil {
		return err
	}
	r, err := f.create(ctx, o, t, a)
	if err != nil {
		return err
	}
	r.Close()
	o.notice("created " + f.repositoryKind() + " repository in " + escape.Name(a.Path))
	return nil
}

// create makes a repository for the recipients of the flags.
func (f *backupFlags) create(ctx context.Context, o *operator, t *targetFlags, a target.Address,
) (*backupset.Repository, error) {
	if !f.choosesEncryption() && a.IsExposed(target.Locate(ctx, a, target.Credentials{})) {
		return nil, usageError{errors.New(errors.KindInvalid,
			"a remote target needs --recipient or --no-encryption; dfs backup keygen makes a key")}
	}
	options, err := t.options(a)
	if err != nil {
		return nil, err
	}
	if !a.Remote() && !f.options.Moved {
		if err := backup.CheckMounted(a.Path); err != nil {
			return nil, err
		}
	}
	o.printEndpoint(options.Credentials)
	r, err := backupset.CreateRepository(ctx, a, options, f.options.Recipients, o.observer())
	return r, explainChain(o.operands[0], err)
}

func (f *backupFlags) repositoryKind() string {
	if len(f.recipients) == 0 {
		return "an unencrypted"
	}
	return "an encrypted"
}
