package main

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"dfs/host/setup"
	"dfs/internal/auth/roster"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

const unlockPrompt = "Passphrase or recovery key: "

func newUnlockCommand() *cobra.Command {
	var check bool
	c := &cobra.Command{
		Use: "unlock [DIR]", Short: "open an encrypted store or pool disk with the passphrase or the recovery key",
		Long: `Open this machine's store. Its node then starts, and unlocks the other members and the pool disks. With DIR,
open that data directory or pool disk instead. This needs no running cluster.

The command asks for the passphrase or the recovery key. Without a terminal, it reads standard input.`,
		Example: "  dfs unlock\n  dfs unlock --check\n  dfs unlock /srv/disk1 < recovery-key.txt",
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 1 || vault.IsRecoveryKey(strings.Join(args, "")) {
				return usage(c, errNoDirectory())
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 1 {
				if _, err := os.Stat(args[0]); os.IsNotExist(err) {
					return usage(c, errNoDirectory())
				}
				return runUnlock(c, outerDir(args[0]), nil, check)
			}
			own, err := config.Find(configDir(c))
			if err != nil {
				return err
			}
			if own == nil || !own.IsNode() || own.IsStorage() {
				return usage(c, errors.New(errors.KindInvalid, "this machine has no member: run dfs unlock on a member, "+
					"or name a data directory or a pool disk"))
			}
			return runUnlock(c, vault.At(own.DataDir()), own, check)
		},
	}
	addConfigFlag(c.Flags())
	c.Flags().BoolVar(&check, "check", false, "only check that the passphrase or the recovery key is right")
	return c
}

// outerDir also takes the path of a vault's inner directory, which the node's log names.
func outerDir(path string) vault.Dir {
	clean := filepath.Clean(path)
	outer := vault.At(filepath.Dir(clean))
	if _, err := outer.ID(); err == nil && outer.Inner() == clean {
		return outer
	}
	return vault.At(path)
}

// errNoDirectory does not quote the argument, which may be a secret.
func errNoDirectory() error {
	return errors.New(errors.KindInvalid, "the only argument is an existing directory; dfs unlock asks for the "+
		"passphrase or the key, because other users can see a command line")
}

// runUnlock takes the member's configuration if dir is its store, and else nil.
func runUnlock(c *cobra.Command, dir vault.Dir, own *config.Config, check bool) error {
	name, settings := escape.ShellWord(dir.Path), setup.EncryptionOf(own)
	state, err := dir.State()
	if errors.Is(err, errors.KindAccess) {
		return errors.New(errors.KindAccess, "%w; run the command with sudo", err)
	} else if err != nil {
		return err
	}
	if !state.IsEncrypted() && (!check || settings == nil) {
		return errors.New(errors.KindInvalid, "%s is not encrypted by dfs; if a disk belongs there, mount it", name)
	}
	if _, err := dir.Key(); err == nil && !check {
		return say(c, name+" is unlocked already.\n")
	}
	typed, err := readTyped(c, unlockPrompt)
	switch {
	case err != nil:
		return err
	case check:
		return checkTyped(c, dir, state, settings, typed)
	}
	key, err := dir.KeyFor(typed)
	if err == nil {
		err = dir.Unlock(key)
	}
	if err != nil {
		return err
	}
	if own == nil {
		return say(c, name+" is unlocked until its file system is unmounted.\n")
	}
	return say(c, "The store is unlocked. If its node runs, the other members follow (see: dfs status"+configArgument(c)+").\n")
}

// checkTyped tries the directory's wrap, and compares a recovery key with the cluster's. settings may be nil.
func checkTyped(c *cobra.Command, dir vault.Dir, state vault.State, settings *roster.Encryption, typed string) error {
	var wrapErr error
	if state.IsEncrypted() {
		_, wrapErr = dir.KeyFor(typed)
	}
	switch {
	case vault.IsRecoveryKey(typed):
	case !state.IsEncrypted():
		return errors.New(errors.KindInvalid, "that is no recovery key, and only an encrypted store can check a passphrase")
	case wrapErr != nil:
		return wrapErr
	default:
		return say(c, "The passphrase is right.\n")
	}
	identity, err := vault.ParseRecoveryKey(typed)
	if err != nil {
		return cmp.Or(wrapErr, err)
	}
	status := "dfs encryption status" + configArgument(c)
	isNamed := settings != nil && identity.Recipient().String() == settings.Recovery
	switch {
	case wrapErr != nil && isNamed:
		return errors.New(errors.KindOf(wrapErr), "%w; but this machine's configuration names the key that you typed, so "+
			"keep both it and any other recovery key (see: %s)", wrapErr, status)
	case wrapErr != nil:
		return wrapErr
	case settings == nil || isNamed:
		return say(c, "The recovery key is right.\n")
	case !state.IsEncrypted():
		return errors.New(errors.KindAccess, "that is not the recovery key that this machine's configuration names, whose "+
			"public half is %s; keep it until you have compared that with: %s", settings.Recovery, status)
	case dir.IsAhead(vault.RecoveryWrap, vault.Recipient{Made: settings.RecoveryMade}):
		return say(c, "The recovery key is right for this store. This machine's configuration names another key, with an "+
			"earlier date, so keep both (see: "+status+").\n")
	}
	return errors.New(errors.KindAccess, "that key opens this store, but this machine's configuration names another "+
		"recovery key, which may be newer, and whose public half is %s; keep both (see: %s)", settings.Recovery, status)
}
