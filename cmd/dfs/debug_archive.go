package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/bugreport"
	"dfs/cmd/dfs/cli/doctor"
	"dfs/fileserver/mounting"
	"dfs/internal/base/errors"
)

func newDebugCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "debug [CLUSTER]", Short: "write an archive for a bug report",
		Long: `Write one archive with the version, the effective configuration, the findings of dfs doctor, the
cluster's status, sessions and locks, and the end of this machine's logs. A part that is unavailable
is listed in missing.txt.

The archive has no keys, tokens or file contents. It has host names and addresses, and logs may name files.`,
		Example: "  dfs debug\n  dfs debug --output report.tar.gz --log /srv/dfs/node.log 127.0.0.1:7470",
	}
	output := c.Flags().StringP("output", "o", "", "write this new `FILE` (default dfs-debug-TIME.tar.gz)")
	logs := c.Flags().StringArray("log", nil,
		"a log `FILE`, or a directory of *.log files; may be repeated (default: the journal, mounts' logs and .dfs-dev)")
	return examine(c, func(c *cobra.Command, e examined) error {
		name := "dfs-debug-" + time.Now().UTC().Format("20060102-150405")
		path := cmp.Or(*output, name+".tar.gz")
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return errors.New(errors.KindOf(err), "cannot write the archive: %w; name a new file with --output FILE", err)
		}
		archive := bugreport.New(file, name)
		collectReport(c.Context(), archive, e, *logs)
		if err := cmp.Or(archive.Close(), file.Close(), c.Context().Err()); err != nil {
			_ = os.Remove(path) // the first error matters more
			return errors.New(errors.KindOf(err), "writing %s: %w", path, err)
		}
		var text strings.Builder
		for _, line := range archive.Missing() {
			fmt.Fprintf(&text, "left out %s\n", line)
		}
		fmt.Fprintf(&text, "wrote %s; it has no keys or tokens, but it names hosts, and its logs may name files\n", path)
		return say(c, text.String())
	})
}

func collectReport(ctx context.Context, archive *bugreport.Archive, e examined, logs []string) {
	text, err := outputOf(ctx, newVersionCommand())
	archive.Add("version.txt", text, err)
	if e.Config != nil {
		text, err = outputOf(ctx, newConfigCommand(), "print", "--config", e.Config.Dir)
		archive.Add("config.yaml", text, err)
	} else {
		archive.Add("config.yaml", nil, cmp.Or(e.ConfigErr, fmt.Errorf("this machine has no configuration")))
	}
	if e.client != nil {
		archive.AddCluster(ctx, e.client)
	} else {
		archive.Add("status.json, sessions.json, locks.json", nil, cmp.Or(e.ClusterErr, fmt.Errorf("no cluster is named")))
	}
	archive.Add("doctor.txt", []byte(doctor.Run(ctx, e.Subject).String()), nil)
	if len(logs) == 0 {
		archive.AddJournal(ctx)
		for _, dir := range []string{mounting.LogDir(), ".dfs-dev"} {
			if _, err := os.Stat(dir); err == nil {
				logs = append(logs, dir)
			}
		}
	}
	archive.AddLogs(logs)
}

// outputOf runs a command in this process.
func outputOf(ctx context.Context, c *cobra.Command, args ...string) ([]byte, error) {
	var out bytes.Buffer
	c.SetOut(&out)
	c.SetArgs(append([]string{}, args...)) // cobra takes nil for os.Args
	c.SilenceUsage, c.SilenceErrors = true, true
	err := c.ExecuteContext(ctx)
	return out.Bytes(), err
}
