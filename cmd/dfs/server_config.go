package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"dfs/internal/client/config"
)

// takeConfig returns the configuration that dfs server runs with, or nil for a plain node, and applies it to the flags.
// A default directory is not even read if the flags describe a node of their own.
func (f *serverFlags) takeConfig(c *cobra.Command) (*config.Config, error) {
	named := configDir(c) != "" || os.Getenv(config.Variable) != ""
	if !named && (f.id != "" || f.data != "" || f.bootstrap != "" || f.join != "" || f.insecure) {
		return nil, nil
	}
	found, err := config.Find(configDir(c))
	switch {
	case err != nil:
		return nil, usageError{err}
	case found == nil:
		return nil, nil
	case f.bootstrap != "":
		return nil, usageError{errors.New("--bootstrap founds a plain cluster, but the configuration in " + found.Dir +
			" is for one with TLS: leave out --bootstrap, or give --config none")}
	case !found.IsNode() && f.id == "":
		return nil, usageError{fmt.Errorf("%s has no server section: dfs init or dfs join makes a node", found.File())}
	}
	return found, f.applyConfig(c.Flags(), found)
}
