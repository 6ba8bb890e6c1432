package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dfs/internal/base/errors"
	"dfs/internal/base/escape"
	"dfs/internal/client/config"
)

func newConfigCommand() *cobra.Command {
	c := &cobra.Command{Use: "config", Short: "show the configuration", Args: noArgs,
		Example: "  dfs config print",
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() }}
	var f serverFlags
	show := &cobra.Command{Use: "print", Short: "print the effective settings as YAML", Args: noArgs,
		Long: `Print the settings that dfs would use: those of the file, the defaults for the rest, and the addresses
that were learned from the cluster. The flags of dfs server override the file here too. No key is printed.`,
		Example: "  dfs config print\n  dfs config print --config /srv/dfs-b --log-level debug",
		RunE:    func(c *cobra.Command, _ []string) error { return printConfig(c, &f) },
	}
	f.register(show)
	show.Flags().VisitAll(func(flag *pflag.Flag) { flag.Hidden = flag.Name != "config" })
	c.AddCommand(show)
	return c
}

func printConfig(c *cobra.Command, f *serverFlags) error {
	found, err := config.Find(configDir(c))
	if err != nil {
		return err
	}
	if found == nil {
		return errors.New(errors.KindNotExist, "no configuration is in use: dfs init, dfs join or dfs login writes one, and --config DIR names one")
	}
	effective := config.Config{Cluster: found.Addresses()}
	if text := os.Getenv(clusterVariable); text != "" {
		if effective.Cluster, err = clusterAddrs(text); err != nil {
			return fmt.Errorf("$%s: %w", clusterVariable, err)
		}
	}
	if found.IsNode() {
		if err := f.applyConfig(c.Flags(), found); err != nil {
			return err
		}
		f.advertise = cmp.Or(f.advertise, f.listen)
		for _, key := range config.ServerKeys() {
			values := []string{c.Flag(key).Value.String()}
			if key == "disk" {
				values = f.disks
			}
			for _, value := range values {
				effective.Server = append(effective.Server, config.Setting{Key: key, Value: value})
			}
		}
	}
	text, err := effective.Encode()
	if err != nil {
		return err
	}
	header := "# " + strings.ReplaceAll(escape.Text(found.File()), "\n", " ") + "\n"
	_, err = io.WriteString(c.OutOrStdout(), header+string(text))
	return err
}

// applyConfig gives the flags that were not set their values from the file, and checks the result.
func (f *serverFlags) applyConfig(flags *pflag.FlagSet, found *config.Config) error {
	var origins []config.Setting
	for _, s := range found.Server {
		if flags.Changed(s.Key) && s.Key != "disk" { // --disk adds to the list
			continue
		}
		if err := flags.Set(s.Key, s.Value); err != nil {
			return usageError{fmt.Errorf("%s: line %d: %w", found.File(), s.Line, err)}
		}
		origins = append(origins, s)
	}
	_, err := f.options()
	if err = cmp.Or(err, checkOneDirectory(f.data)); err == nil {
		return nil
	}
	var lines []string
	for _, s := range origins {
		if strings.Contains(err.Error(), "--"+s.Key) {
			lines = append(lines, fmt.Sprintf(", %s in line %d", s.Key, s.Line))
		}
	}
	return usageError{fmt.Errorf("%w (settings: %s%s)", err, found.File(), strings.Join(lines, ""))}
}
