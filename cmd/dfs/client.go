package main

import (
	"os"

	"dfs/internal/parse"
)

// clusterArg takes CLUSTER from args or the environment.
func clusterArg(args []string) ([]string, error) {
	if len(args) > 0 {
		return clusterAddrs(args[0])
	}
	return clusterAddrs(os.Getenv(clusterVariable))
}

// parseSize is parse.Size, with a usage error.
func parseSize(s string) (int64, error) {
	n, err := parse.Size(s)
	if err != nil {
		return 0, usageError{err}
	}
	return n, nil
}
