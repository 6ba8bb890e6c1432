package setup

import (
	"context"
	"path/filepath"

	"dfs/admin"
	"dfs/internal/auth/pki"
	"dfs/internal/auth/vault"
	"dfs/internal/client/config"
	"dfs/internal/node/jobs"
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
	data := c.ServerValue("data")
	return exists(filepath.Join(data, jobs.DirName, jobID)) || exists(filepath.Join(vault.At(data).Inner(), jobs.DirName, jobID))
}

// Start enables and starts the service of a configured node, and returns when the leader knows its disks.
func Start(ctx context.Context, c *config.Config) error {
	n := nodeOf(c)
	if err := n.handOver(ctx, false); err != nil || len(c.Disks()) == 0 {
		return err
	}
	return n.AwaitDisks(ctx)
}

// Dial connects to the cluster of a configuration.
func Dial(ctx context.Context, c *config.Config) (*admin.Client, error) { return dialAdmin(ctx, c) }
