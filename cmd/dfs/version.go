package main

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/base/version"
)

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use: "version", Short: "print the version", Args: noArgs, Example: "  dfs version",
		RunE: func(c *cobra.Command, _ []string) error {
			source, note := version.Source(), ""
			namesCommit := source.Commit != "" || strings.Contains(source.Version, "+")
			if !namesCommit {
				note = " (built without git's data; make in a clone records the commit)"
			}
			_, err := fmt.Fprintf(c.OutOrStdout(), "dfs %s %s %s/%s%s\n",
				strings.TrimSpace(source.Version+" "+source.Commit), runtime.Version(), runtime.GOOS, runtime.GOARCH, note)
			return err
		},
	}
}
