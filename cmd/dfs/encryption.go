package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"dfs/internal/auth/vault"
	"dfs/internal/client/encryptionrpc"
)

// loneMemberNote is for a cluster whose only member has an encrypted store.
const loneMemberNote = "While the cluster has one member, run dfs unlock after each boot. A running member unlocks the others.\n"

func newEncryptionCommand() *cobra.Command {
	c := &cobra.Command{Use: "encryption", Short: "encrypt the stores and pool disks, and manage their keys",
		Example: "  dfs encryption status\n  dfs encryption set --unlock manual"}
	wait := leaderGroup(c)
	c.AddCommand(newEncryptionStatusCommand(), newEncryptionEnableCommand(wait), newEncryptionSetCommand(wait))
	return c
}

func newEncryptionEnableCommand(wait *time.Duration) *cobra.Command {
	c := &cobra.Command{
		Use: "enable [CLUSTER]", Short: "encrypt new members and pool disks from now on",
		Long: `Print a recovery key, and encrypt each new member and pool disk from now on. This cannot be undone, and every
node and full mount must run a version of dfs that has encryption.

The data that is stored stays as it is. To convert it, replace the members' stores one at a time, and then the pool
disks. dfs encryption status lists what is left.`,
		Example: "  dfs encryption enable",
	}
	return operate(c, 0, wait, func(ctx context.Context, o *operator) error {
		change := &settingsChange{command: c, operator: o, wait: *wait, request: encryptionrpc.Request{Enable: true}}
		if err := change.makeRecoveryKey(); err != nil {
			return err
		}
		if err := change.commit(ctx); err != nil {
			return err
		}
		o.printf("Encryption is enabled for new members and pool disks. The data that is stored is not encrypted yet.\n"+
			"For the next step, run: dfs encryption status%s\n", configArgument(c))
		return nil
	})
}

// showRecoveryKey must succeed before anything is wrapped for the key.
func showRecoveryKey(c *cobra.Command, key string) error {
	return say(c, "This is the recovery key. It opens every store and pool disk, and is shown only now:\n\n  "+key+"\n\n"+
		"Write it down, and keep it away from the boxes. To check your copy, run: dfs unlock --check"+configArgument(c)+"\n\n")
}

// addAdmitFlag defines the flag that admits directories without encryption.
func addAdmitFlag(c *cobra.Command, admit *bool) {
	c.Flags().BoolVar(admit, vault.AdmitFlag[len("--"):], false,
		"in an encrypted cluster, accept directories that dfs cannot encrypt, such as on LUKS or ZFS")
}
