package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

// dataValue is a --data flag that remembers every directory it was given.
type dataValue struct {
	pflag.Value
	given []string
}

func (v *dataValue) Set(text string) error {
	v.given = slices.Compact(append(v.given, filepath.Clean(text)))
	return v.Value.Set(text)
}

// guardDataFlags makes c and its subcommands refuse several directories in --data.
func guardDataFlags(c *cobra.Command) {
	for _, sub := range c.Commands() {
		guardDataFlags(sub)
	}
	flag, run := c.Flag("data"), c.RunE
	if flag == nil || run == nil {
		return
	}
	value := &dataValue{Value: flag.Value}
	flag.Value = value
	c.RunE = func(c *cobra.Command, args []string) error {
		last := value.String()
		if len(value.given) > 1 {
			if isFirstStart(last) {
				return usageError{fmt.Errorf("--data is given %d times, but %s", len(value.given), config.OneDataDirectory)}
			}
			c.PrintErrf("dfs: warning: only the last --data is used, %q\n", last) // an existing node must keep starting
		}
		if err := checkOneDirectory(last); err != nil {
			return usageError{err}
		}
		return run(c, args)
	}
}

// checkOneDirectory refuses a path that has a comma in a name that does not exist yet.
func checkOneDirectory(data string) error {
	for dir := filepath.Clean(data); strings.Contains(dir, ","); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); os.IsNotExist(err) && strings.Contains(filepath.Base(dir), ",") {
			return fmt.Errorf("--data %q looks like a list, but %s; if it is one name, first run: mkdir -p -- %s",
				data, config.OneDataDirectory, escape.ShellWord(data))
		}
	}
	return nil
}
