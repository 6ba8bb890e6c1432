package setup

import (
	"context"
	"path/filepath"

	"dfs/admin"
	"dfs/host/systemd"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/vault"
	"dfs/internal/base/errors"
	"dfs/internal/client/config"
	"dfs/node/jobs"
)

// This file has what dfs setup needs to continue from any state of a machine.

// DataState is what a directory is to a node.
type DataState int

// The states of a directory.
const (
	DataEmpty   DataState = iota // or missing
	DataClaimed                  // by dfs init or dfs join, and no node has run on it
	DataStore                    // a node has run on it
	DataOther                    // it has other files, or cannot be read
)

// DataStateOf looks at a directory.
func DataStateOf(dir string) DataState {
	hasIdentity := exists(filepath.Join(dir, identityFile))
	switch isUnused := checkUnused(dir, true) == nil; {
	case isUnused && hasIdentity:
		return DataClaimed
	case isUnused:
		return DataEmpty
	case hasIdentity:
		return DataStore
	}
	return DataOther
}

// IsOfCluster reports whether a configuration belongs to the cluster with that CA.
func IsOfCluster(c *config.Config, ca pki.Fingerprint) bool { return trusts(c, ca) }

// HasJobCredentials reports whether the node can run a job. The job itself tells only a moment after the node's start.
func HasJobCredentials(c *config.Config, jobID string) bool {
	data := c.DataDir()
	return exists(filepath.Join(data, jobs.DirName, jobID)) || exists(filepath.Join(vault.At(data).Inner(), jobs.DirName, jobID))
}

// Start starts the system's node unless it runs, and returns when the leader lists its disks.
func Start(ctx context.Context) error {
	c, err := config.Load(config.SystemDir)
	if err != nil {
		return err
	}
	if !c.IsNode() {
		return errors.New(errors.KindInvalid, "this machine has no node: run dfs setup")
	}
	n := nodeOf(c)
	if !systemd.IsActive(ctx, systemd.Unit) {
		if err := n.handOver(ctx, false); err != nil {
			return err
		}
	}
	if len(c.Disks()) == 0 { // such a node does not report
		return nil
	}
	return n.AwaitDisks(ctx)
}

// Dial connects to the cluster of a configuration.
func Dial(ctx context.Context, c *config.Config) (*admin.Client, error) { return dialAdmin(ctx, c) }
