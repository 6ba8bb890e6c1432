package main

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"dfs/admin"
	"dfs/cmd/dfs/cli/doctor"
	"dfs/host/containers"
	"dfs/host/household"
	"dfs/host/mountpoint"
	"dfs/internal/base/errors"
	"dfs/internal/client/config"
)

// examined is the machine and the cluster of dfs doctor and dfs debug. Both go on when a part of it is broken.
type examined struct {
	doctor.Subject
	client *admin.Client // nil if there is no cluster
}

// examine completes a command that takes [CLUSTER] but also works without one.
func examine(c *cobra.Command, run func(*cobra.Command, examined) error) *cobra.Command {
	addClusterFlag(c.Flags())
	data := c.Flags().String("data", "", "measure the disk of this `DIR` (default: the configured node's data directory)")
	c.Args = clusterAnd(0)
	c.RunE = func(c *cobra.Command, args []string) error {
		e := examined{Data: *data, Share: household.CheckHealth(c.Context())}
		listed := mountpoint.Listed(c.Context())
		e.Containers = containers.Uses("/proc")
		e.Config, e.ConfigErr = config.Find(configDir(c))
		if preset, _ := presetCluster(c); preset == "" && len(args) == 0 && e.Config == nil {
			e.Mounts = mountpoint.Inspect(listed, nil)
			return run(c, e)
		}
		addrs, _, err := takeCluster(c, args, 0)
		if err != nil {
			return err
		}
		target, err := resolveTarget(c, addrs)
		e.Mounts = mountpoint.Inspect(listed, mountSources(e.Config, target))
		e.Plain = plainCluster(c)
		if err == nil {
			e.Overlaps = mountpoint.Overlaps(target)
			e.client, err = admin.Dial(c.Context(), target.Addrs, admin.Options{Dial: target.Dial, LeaderWait: 3 * time.Second})
		}
		if e.ClusterErr = err; err == nil {
			defer e.client.Close()
			e.Cluster = e.client
		}
		return run(c, e)
	}
	return c
}

func newDoctorCommand() *cobra.Command {
	c := &cobra.Command{
		Use: "doctor [CLUSTER]", Short: "check this machine and its cluster, and say what to do",
		Long: `Check the kernel, FUSE, the helpers of mount(8), the sync latency of the data disk, the certificates,
the mounts and the containers on them, the service of dfs share, the cluster, its network and its
clocks. Without a cluster, only this machine is checked.

The exit code is 4 if there is a problem, and 0 if there are at most warnings.`,
		Example: "  dfs doctor\n  dfs doctor --data /srv/disk    # before dfs init\n  dfs doctor --json 127.0.0.1:7470",
	}
	asJSON := c.Flags().Bool("json", false, "print the findings as JSON")
	return examine(c, func(c *cobra.Command, e examined) error {
		report := doctor.Run(c.Context(), e.Subject)
		if c.Context().Err() != nil {
			return errors.New(errors.KindInterrupted, "interrupted")
		}
		var problems error
		text := report.String()
		if report.Problems > 0 {
			problems = degradedError{fmt.Errorf("%s", report.Summary())}
		} else {
			text += report.Summary() + "\n"
		}
		if *asJSON {
			return cmp.Or(newOperator(c).printJSON(report), problems)
		}
		_, err := io.WriteString(c.OutOrStdout(), text)
		return cmp.Or(err, problems)
	})
}

// mountSources returns the names by which a mount may know the examined cluster. Both arguments may be nil.
func mountSources(configured *config.Config, target *config.Target) (names []string) {
	if configured != nil && configured.Dir == config.SystemDir {
		names = append(names, "none")
	}
	if target != nil {
		names = append(names, target.Addrs...)
	}
	return names
}
