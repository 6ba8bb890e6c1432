package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/auth/token"
	"dfs/internal/base/advice"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

// plainClusterKey is the key of an advice.Cluster in a command's context.
type plainClusterKey struct{}

// resolveTarget is config.Resolve. It remembers a plain cluster, so that the command's advice can name it.
func resolveTarget(c *cobra.Command, addrs []string) (*config.Target, error) {
	target, err := config.Resolve(configDir(c), addrs)
	if err == nil && target.Config == nil {
		cluster := advice.Cluster{Addresses: target.Addrs, Commands: clusterCommands(c.Root()), Verbatim: c.Flags().Args()}
		c.SetContext(context.WithValue(c.Context(), plainClusterKey{}, cluster))
	}
	return target, err
}

// plainCluster returns what resolveTarget has remembered, or the zero value.
func plainCluster(c *cobra.Command) advice.Cluster {
	if c.Context() == nil { // the command line was not understood
		return advice.Cluster{}
	}
	cluster, _ := c.Context().Value(plainClusterKey{}).(advice.Cluster)
	return cluster
}

// clusterCommands maps each command to whether a suggestion of it needs -c.
func clusterCommands(root *cobra.Command) map[string]bool {
	commands := map[string]bool{}
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, c := range parent.Commands() {
			commands[strings.TrimPrefix(c.CommandPath(), root.Name()+" ")] = c.Flag("cluster") != nil && !isGroup(c)
			visit(c)
		}
	}
	visit(root)
	commands["node move"] = false // it takes the new addresses
	return commands
}

// errorText returns the message with which the command c ends.
func errorText(c *cobra.Command, err error) string {
	cluster := plainCluster(c)
	if named, ok := errors.AsType[*os.PathError](err); ok {
		cluster.Verbatim = append(slices.Clone(cluster.Verbatim), named.Path)
	}
	return token.Redact(cluster.Complete(escape.Error(err)))
}
