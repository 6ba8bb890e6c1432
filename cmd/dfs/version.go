package main

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/buildinfo"
	"dfs/internal/version"
)

func buildSource() buildinfo.Source { return version.Source() }

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "print the version", Args: noArgs, Example: "  dfs version",
		RunE: func(c *cobra.Command, _ []string) error {
			source := buildSource()
			_, err := fmt.Fprintf(c.OutOrStdout(), "dfs %s %s %s/%s\n",
				strings.TrimSpace(source.Version+" "+source.Commit), runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return err
		},
	}
}
