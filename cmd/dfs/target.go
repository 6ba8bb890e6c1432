package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/internal/client/config"
)

// addConfigFlag defines --config, which configDir reads.
func addConfigFlag(flags *pflag.FlagSet) {
	flags.String("config", "", "the configuration `DIR`, or none (default $"+config.Variable+", else ~/.config/dfs or "+config.SystemDir+")")
}

// configDir returns the value of --config, or "".
func configDir(c *cobra.Command) string {
	if f := c.Flag("config"); f != nil {
		return f.Value.String()
	}
	return ""
}

// takeTarget returns the cluster of a command that takes [CLUSTER] and n operands, and the operands.
func takeTarget(c *cobra.Command, args []string, n int) (*config.Target, []string, error) {
	addrs, operands, err := takeCluster(c, args, n)
	if err != nil {
		return nil, nil, err
	}
	target, err := resolveTarget(c, addrs)
	return target, operands, err
}

// hasConfig reports whether a configuration applies. One that cannot be read counts, so that its error is reported.
func hasConfig(c *cobra.Command) bool {
	found, err := config.Find(configDir(c))
	return found != nil || err != nil
}

// isConfiguredNode reports whether one of addrs belongs to the configured cluster.
func isConfiguredNode(c *cobra.Command, addrs []string) bool {
	found, err := config.Find(configDir(c))
	return err == nil && found != nil && found.Owns(addrs)
}
