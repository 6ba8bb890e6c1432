package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dfs/cmd/dfs/cli/devcluster"
	"dfs/fileserver/mounting"
	"dfs/internal/base/escape"
	"dfs/internal/base/parse"
	"dfs/internal/client/config"
)

// dfs dev: a whole cluster on this machine, to try and to develop with.

func newDevCommand() *cobra.Command {
	var opt devcluster.Options
	var inBackground bool
	c := &cobra.Command{
		Use:   "dev [DIR]",
		Short: "start a three-node cluster on this machine and mount it at DIR",
		Long: `Start three node processes on this machine, each with its own data, and mount the
cluster at DIR (default ./mnt). Ctrl-C unmounts and stops the nodes. The data is
kept for the next start.`,
		Example: `  dfs dev                         # mount at ./mnt, data in ./.dfs-dev
  dfs dev --data /srv/try /mnt/try
  dfs dev --background ./mnt      # returns once the mount is ready
  dfs dev --pool                  # with a pool disk for each node
  dfs dev --shares                # with an account for the browser and SFTP
  dfs dev mount /mnt/second       # one more mount of the same cluster
  dfs dev stop`,
		Args: rangeArgs(0, 1),
		// The nodes and mounts inherit this, so that they stay plain whatever the machine is configured for.
		PersistentPreRunE: func(*cobra.Command, []string) error { return os.Setenv(config.Variable, config.None) },
		RunE: func(c *cobra.Command, args []string) error {
			opt.Dir, opt.Out = "mnt", c.OutOrStdout()
			if len(args) == 1 {
				opt.Dir = args[0]
			}
			return runDev(c.Context(), opt, inBackground)
		},
	}
	c.PersistentFlags().StringVar(&opt.Data, "data", ".dfs-dev", "directory for the nodes' data, logs and state")
	c.Flags().BoolVar(&inBackground, "background", false, "return once the mount is ready, and keep running in the background")
	c.Flags().BoolVar(&opt.Pool, "pool", false, "give each node a pool disk, and enable the pool with 2 copies")
	c.Flags().BoolVar(&opt.Shares, "shares", false, "serve a demo account to browsers and over SFTP, on loopback")
	c.Flags().BoolVar(&opt.Insecure, "insecure-listen", false, "let every user of this machine connect to the nodes, with all access")
	c.Flags().IntVar(&opt.Nodes, "nodes", 3, "number of nodes (at the first start)")
	c.Flags().StringVar(&opt.LogLevel, "log-level", "info", "what the processes log: debug, info, warn or error")
	c.Flags().StringArrayVar(&opt.MountArgs, "mount-option", nil, "flag for the mount, such as --mount-option=--cache=512MiB (repeatable)")
	c.AddCommand(
		&cobra.Command{Use: "stop", Short: "unmount and stop what dfs dev started", Args: noArgs, Example: "  dfs dev stop\n  dfs dev stop --data /srv/try",
			RunE: func(c *cobra.Command, _ []string) error { return stopDev(c.Context(), opt.Data, c.OutOrStdout()) }},
		&cobra.Command{Use: "mount DIR", Short: "add an independent mount of the dev cluster", Args: exactArgs(1), Example: "  dfs dev mount /mnt/second",
			RunE: func(c *cobra.Command, args []string) error {
				return mountDev(c.Context(), opt.Data, args[0], c.OutOrStdout())
			}},
	)
	return c
}

func runDev(ctx context.Context, opt devcluster.Options, inBackground bool) (err error) {
	if opt.Data, opt.Dir, err = devPaths(opt.Data, opt.Dir); err != nil {
		return err
	}
	if opt.Nodes < 1 || opt.Nodes > devcluster.NodesMax {
		return usageError{fmt.Errorf("--nodes %d: want 1 to %d", opt.Nodes, devcluster.NodesMax)}
	}
	if opt.Pool && opt.Nodes < 2 {
		return usageError{errors.New("--pool needs --nodes 2 or more, because copies are on different nodes")}
	}
	ready := newReadiness()
	ready.detach() // before the nodes start, which inherit the session
	supervisor, err := devcluster.Acquire(ctx, opt)
	var running *devcluster.RunningError
	if inBackground && errors.As(err, &running) {
		if opt.Pool && !running.State.Pool {
			return fmt.Errorf("--pool needs a new start: %w", err)
		}
		_, err := fmt.Fprintf(opt.Out, "already running\n%s", devBanner(opt, running.State, demoPassword(running.State)))
		return cmp.Or(err, running.State.CheckMajority())
	}
	if err != nil {
		return ready.failed(err)
	}
	if inBackground && !ready.daemon() {
		supervisor.Close()
		args := []string{"dev", "--data", opt.Data, "--nodes", fmt.Sprint(opt.Nodes), "--log-level", opt.LogLevel}
		if opt.Pool {
			args = append(args, "--pool")
		}
		if opt.Shares {
			args = append(args, "--shares")
		}
		if opt.Insecure {
			args = append(args, "--insecure-listen")
		}
		for _, a := range opt.MountArgs {
			args = append(args, "--mount-option="+a)
		}
		return background(ctx, append(args, "--", opt.Dir), devcluster.LogPath(opt.Data), opt.Out)
	}
	defer supervisor.Close()
	return ready.failed(supervisor.Run(ctx, func(state *devcluster.State) error {
		banner := devBanner(opt, state, demoPassword(state))
		if ready.daemon() { // opt.Out is the log, which dfs debug collects
			ready.ready(banner)
			banner = devBanner(opt, state, "not logged")
		}
		_, err := io.WriteString(opt.Out, banner)
		return err
	}))
}

// devPaths resolves the data directory and the mount point.
func devPaths(data, dir string) (absData, absDir string, err error) {
	if absDir, err = mounting.ResolvePoint(dir); err == nil {
		absData, err = filepath.Abs(data)
	}
	return absData, absDir, err
}

func stopDev(ctx context.Context, data string, out io.Writer) error {
	data, err := filepath.Abs(data)
	if err != nil {
		return err
	}
	return devcluster.Stop(ctx, data, out)
}

func mountDev(ctx context.Context, data, dir string, out io.Writer) error {
	data, dir, err := devPaths(data, dir)
	if err != nil {
		return err
	}
	state, err := devcluster.AddMount(data, dir)
	if err != nil {
		return err
	}
	return background(ctx, []string{"mount", state.Addresses(), dir}, filepath.Join(data, mounting.FileName(dir, ".log")), out)
}

func devBanner(opt devcluster.Options, s *devcluster.State, password string) string {
	var b strings.Builder
	self, err := os.Executable()
	if err != nil {
		self = "dfs"
	}
	self, data := escape.ShellWord(self), escape.ShellWord(opt.Data)
	dir := escape.ShellWord(s.Dir)
	var rows strings.Builder
	dead := s.Dead()
	for _, n := range s.Nodes {
		process := fmt.Sprintf("pid %d", n.PID)
		if slices.Contains(dead, n.ID) {
			process = "NOT RUNNING"
		}
		fmt.Fprintf(&rows, "  node %s   %-21s %-11s log %s\n", n.ID, n.Address, process, escape.Line(n.Log))
	}
	switch {
	case len(dead) == 0:
		fmt.Fprintf(&b, "\ndfs is ready.\n\n")
	case 2*len(dead) < len(s.Nodes):
		fmt.Fprintf(&b, "\ndfs is ready, but without node %s; to have all nodes again, stop it (below) and start it.\n\n", strings.Join(dead, ", "))
	default:
		fmt.Fprintf(&b, "\ndfs is NOT ready: node %s ended, and a majority must run; stop it (below) and start it again.\n\n", strings.Join(dead, ", "))
	}
	fmt.Fprintf(&b, "  mount    %s\n  cluster  %s\n%s", dir, s.Addresses(), rows.String())
	fmt.Fprintf(&b, "  data     %s\n", data)
	if url := s.Console(); url != "" {
		fmt.Fprintf(&b, "  console  %s\n", url)
	}
	if opt.Shares || s.Share.Wanted() {
		b.WriteString(devShareRows(s, password))
	}
	fmt.Fprintf(&b, "\ntry\n")
	fmt.Fprintf(&b, "  echo hello > %s/hello && cat %s/hello\n", dir, dir)
	fmt.Fprintf(&b, "  %s status %s\n", self, s.Addresses())
	if s.Pool {
		fmt.Fprintf(&b, "  %s pool status %s\n", self, s.Addresses())
	}
	if len(dead) == 0 {
		fmt.Fprintf(&b, "  kill -9 %d                      # one node: the mount goes on\n", s.Nodes[0].PID)
	}
	fmt.Fprintf(&b, "  %s dev mount --data %s /tmp/second   # a second, independent mount\n", self, data)
	fmt.Fprintf(&b, "stop\n  %s dev stop --data %s   (or Ctrl-C where it runs in the foreground)\n\n", self, data)
	return escape.Text(b.String())
}

func demoPassword(s *devcluster.State) string {
	password, err := s.DemoPassword()
	if err != nil {
		return "unknown: " + err.Error()
	}
	return password
}

func devShareRows(s *devcluster.State, password string) string {
	switch {
	case !s.Share.Wanted():
		return "  share    NOT RUNNING: to have it, stop the cluster (below) and start it again\n"
	case s.Share.Error != "":
		return escape.Sprintf("  share    NOT RUNNING: %s\n", s.Share.Error)
	case !s.ShareRuns():
		return escape.Sprintf("  share    NOT RUNNING: it has ended; log %s\n", s.ShareLog())
	}
	host, port := parse.HostPort(s.Share.SFTP)
	return escape.Sprintf("  files    https://%s/   (the browser warns, because the certificate is self-signed)\n"+
		"  apps     https://%[1]s/%s/   (WebDAV)\n  sftp     sftp -P %s %[2]s@%[4]s\n  login    %[2]s, password %[5]s\n",
		s.Share.WebDAV, devcluster.DemoAccount, port, host, password)
}
