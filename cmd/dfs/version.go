package main

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"dfs/internal/buildinfo"
)

// version is set by the linker in a build by make. Use buildSource, which knows the other kinds of build.
var version string

func buildSource() buildinfo.Source { return buildinfo.Read(version) }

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
